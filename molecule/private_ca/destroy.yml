---
- name: Stop the hosts
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop the SSH hosts
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/down"]
      changed_when: true

    - name: Remove the work directory
      ansible.builtin.file:
        path: "{{ work_folder }}"
        state: absent
