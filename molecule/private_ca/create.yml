---
- name: Start the hosts
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start four SSH hosts
      ansible.builtin.command:
        argv: ["{{ project_folder }}/tests/fleet/up", "4"]
      changed_when: true
