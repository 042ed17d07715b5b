---
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    shared_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}/molecule/shared"
    # Discovery may find another Python first; and modules on this machine must not write to the home folder.
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_remote_tmp: "{{ scenario_folder }}/tmp"
    # The owner of this vault is everybody in one. On a server (scenario fleet) each duty has a credential of its own.
    sqlite_vault:
      backend: sqlite
      path: "{{ scenario_folder }}/vault/vault.db"
      create: true
    keyops_vault: "{{ sqlite_vault }}"
    restorers_vault: "{{ sqlite_vault }}"
    auditors_vault: "{{ sqlite_vault }}"
    list_vault: ["{{ ansible_playbook_python }}", "{{ shared_folder }}/list_vault.py", "{{ sqlite_vault.path }}"]
  hosts:
    localhost:
      ansible_connection: local
  children:
    servers:
      vars:
        ansible_connection: local
      hosts:
        alpha:
        beta:
    # The host that loses its keys.
    story:
      hosts:
        alpha:
    agents:
      vars:
        ansible_connection: local
        agent_folder: "{{ scenario_folder }}/agents/{{ inventory_hostname }}"
      hosts:
        agent1:
        agent2:
          agent_options: [--algorithm, encryption, ec-p256]
        agent3:
          agent_options: [--algorithm, encryption, ec-p521, --algorithm, signing, ed25519]
