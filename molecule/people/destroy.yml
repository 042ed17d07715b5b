---
- name: Stop the hosts and the vault
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop the SSH hosts
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/down"]
      changed_when: true

    - name: Stop the vault, and remove the files
      ansible.builtin.command:
        argv: "{{ office + ['destroy'] }}"
      changed_when: true
