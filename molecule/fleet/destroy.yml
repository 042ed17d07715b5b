---
- name: Stop everything and remove what the scenario made
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Stop the SSH hosts
      ansible.builtin.command:
        argv:
          - "{{ project_folder }}/tests/fleet/down"
      changed_when: true

    - name: Stop the OpenBao servers
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - "{{ project_folder }}/tests/lib/vaults/openbao_cluster.py"
          - down
          - "{{ scenario_folder }}/cluster-{{ item }}"
      changed_when: true
      loop: [1, 2]

    - name: Remove the folders
      ansible.builtin.file:
        path: "{{ scenario_folder }}/{{ item }}"
        state: absent
      loop:
        - agents
        - audit
        - audit.log
        - ca
        - cluster
        - logins
        - messages
        - rotated
        - secrets
        - snapshot
        - tmp
