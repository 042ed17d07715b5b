---
# The hosts themselves (group `fleet`) come from tests/fleet/up; here they are reached as `ops`, who may become root.
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    shared_folder: "{{ project_folder }}/molecule/shared"
    sqlite_vault:
      backend: sqlite
      path: "{{ scenario_folder }}/vault/vault.db"
      create: true
    keyops_vault: "{{ sqlite_vault }}"
    how_many_mails: 1000
  children:
    servers:
      children:
        fleet:
    # Where the owner worked.
    owners_machine:
      hosts:
        host1:
    # Where the owner's data is recovered.
    story:
      hosts:
        host2:
    controller:
      vars:
        ansible_connection: local
        # Discovery may find another Python first; and modules on this machine must not write to the home folder.
        ansible_python_interpreter: "{{ ansible_playbook_python }}"
        ansible_remote_tmp: "{{ scenario_folder }}/tmp"
      hosts:
        localhost:
      children:
        agents:
          vars:
            agent_folder: "{{ scenario_folder }}/agents/{{ inventory_hostname }}"
          hosts:
            agent1:
            agent2:
              agent_options: [--algorithm, encryption, ec-p256]
            agent3:
              agent_options: [--algorithm, encryption, ec-p521, --algorithm, signing, ed25519]
