---
- name: Start the hosts
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Create the directory that the hosts share
      ansible.builtin.file:
        path: "{{ shared_tokens }}"
        state: directory
        mode: "0700"

    - name: Start two SSH hosts
      ansible.builtin.command:
        argv:
          - "{{ project_folder }}/tests/fleet/up"
          - "2"
      changed_when: true

    - name: Make the folders of the vault, the cluster and the agents
      ansible.builtin.file:
        path: "{{ item }}"
        state: directory
        mode: "0700"
      loop: "{{ ['vault', 'cluster', 'agents/agent1', 'agents/agent2', 'agents/agent3'] | map('regex_replace', '^', scenario_folder ~ '/') }}"

    # The hosts reach no package index; this machine's pip does.
    - name: Fetch python-pkcs11 for the hosts' Python
      ansible.builtin.command:
        argv:
          - "{{ ansible_playbook_python }}"
          - -m
          - pip
          - download
          - --quiet
          - --no-deps
          - "--only-binary=:all:"
          - --python-version=3.11
          - --dest={{ scenario_folder }}/wheels
          - python-pkcs11~=0.10.1
        creates: "{{ scenario_folder }}/wheels/*.whl"
