---
- name: Lose the vault, and restore its backup
  hosts: localhost
  gather_facts: false
  vars:
    snapshot: ["{{ ansible_playbook_python }}", "{{ project_folder }}/tests/lib/vaults/openbao_snapshot.py"]
    clusters: "{{ scenario_folder }}/cluster-"
    file: "{{ scenario_folder }}/snapshot"
  tasks:
    - name: Take a Raft snapshot
      ansible.builtin.command:
        argv: "{{ snapshot + ['save', clusters ~ '1', file] }}"
      changed_when: true

    - name: Keep what the administrators have of the old cluster
      ansible.builtin.command:
        argv: [cp, -r, "{{ clusters }}1/unseal-key", "{{ clusters }}1/root-token", "{{ logins }}"]
      changed_when: true

    - name: Lose all nodes
      ansible.builtin.command:
        argv: ["{{ ansible_playbook_python }}", "{{ project_folder }}/tests/lib/vaults/openbao_cluster.py", down, "{{ clusters }}1"]
      changed_when: true

    - name: Restore the snapshot into a new cluster
      ansible.builtin.command:
        argv: "{{ snapshot + ['restore', clusters ~ '2', file, logins, scenario_folder ~ '/audit.log'] }}"
      changed_when: true

    - name: Let the inventory name it
      ansible.builtin.file:
        src: cluster-2
        dest: "{{ scenario_folder }}/cluster"
        state: link
