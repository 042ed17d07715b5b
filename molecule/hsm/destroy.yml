---
- name: Stop the hosts and remove what the scenario made
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop the SSH hosts
      ansible.builtin.command:
        argv:
          - "{{ project_folder }}/tests/fleet/down"
      changed_when: true

    - name: Remove the folders
      ansible.builtin.file:
        path: "{{ scenario_folder }}/{{ item }}"
        state: absent
      loop:
        - agents
        - ca
        - cluster
        - messages
        - secrets
        - tmp
        - vault
        - wheels
