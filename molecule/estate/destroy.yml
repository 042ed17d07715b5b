---
- name: Stop the host
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop the SSH host
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/down"]
      changed_when: true

    - name: Remove the directories
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      loop: ["{{ work_folder }}", "{{ host_vars_folder }}"]
