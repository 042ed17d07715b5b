---
- name: Start the hosts
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start three SSH hosts
      ansible.builtin.command:
        argv:
          - "{{ project_folder }}/tests/fleet/up"
          - "3"
      register: fleet_up
      changed_when: true

    - name: Show where they are
      ansible.builtin.debug:
        msg: "{{ fleet_up.stdout_lines }}"

- name: Start the vault
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Start three OpenBao servers
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - "{{ project_folder }}/tests/lib/vaults/openbao_cluster.py"
          - up
          - "{{ scenario_folder }}/cluster-1"
          - "3"
          - "{{ scenario_folder }}/audit.log"
      changed_when: true

    - name: Let the inventory name it
      ansible.builtin.file:
        src: cluster-1
        dest: "{{ scenario_folder }}/cluster"
        state: link

- name: Make the folders of the agents
  hosts: agents
  gather_facts: false
  tasks:
    - name: Make the folder
      ansible.builtin.file:
        path: "{{ agent_folder }}"
        state: directory
        mode: "0700"
