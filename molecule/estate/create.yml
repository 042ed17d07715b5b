---
- name: Start the host
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start one SSH host
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/up", "1"]
      changed_when: true
