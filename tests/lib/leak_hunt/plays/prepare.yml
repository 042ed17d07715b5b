---
- name: Prepare the hosts
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Install what the modules need
      ansible.builtin.include_role:
        name: keyops.lifecycle.prepare

    - name: Make the folder of the keys
      ansible.builtin.file:
        path: /etc/keyops
        state: directory
        mode: "0755"
