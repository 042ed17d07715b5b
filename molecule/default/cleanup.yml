---
- name: Clean up
  hosts: mail1
  gather_facts: false
  tasks:
    - name: Remove the keys, the agents and the vault
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      loop: ["{{ keys_folder }}", "{{ keyops_testing_dir }}"]
