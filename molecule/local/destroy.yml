---
- name: Remove what the scenario made
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Remove the folder
      ansible.builtin.file:
        path: "{{ scenario_folder }}/{{ item }}"
        state: absent
      loop:
        - hosts
        - agents
        - audit
        - ca
        - messages
        - secrets
        - vault
        - tmp
