---
# The hosts themselves (group `fleet`) come from tests/fleet/up; here they are reached as `ops`, who may become root.
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    shared_folder: "{{ project_folder }}/molecule/shared"
    # The hosts have this directory as /mnt/shared.
    shared_tokens: "{{ project_folder }}/.build/fleet-hsm/shared"
    sqlite_vault:
      backend: sqlite
      path: "{{ scenario_folder }}/vault/vault.db"
      create: true
    keyops_vault: "{{ sqlite_vault }}"
    restorers_vault: "{{ sqlite_vault }}"
    auditors_vault: "{{ sqlite_vault }}"
  children:
    servers:
      children:
        fleet:
    # The host that loses its token.
    story:
      hosts:
        host1:
    # The same two machines under other names, with other keys and state directories.
    cluster:
      hosts:
        web1:
          machine: host1
        web2:
          machine: host2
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
            agent_options: [--algorithm, encryption, rsa-2048, --algorithm, wrapping, rsa-2048]
          hosts:
            agent1:
            agent2:
              agent_options: [--algorithm, encryption, ec-p256, --algorithm, wrapping, rsa-2048]
            # This one has its keys on a card: SoftHSM on this machine, with a folder of its own.
            agent3:
              card: pkcs11:token=card
              card_library: "?module-path=/usr/lib/softhsm/libsofthsm2.so"
              card_environment:
                SOFTHSM2_CONF: "{{ agent_folder }}/softhsm2.conf"
              card_pin: "{{ lookup('ansible.builtin.password', agent_folder ~ '/pin', length=8) }}"
              agent_options: [
                --algorithm, encryption, rsa-2048,
                --algorithm, wrapping, rsa-2048,
                --key, encryption, "{{ card }};object=encryption{{ card_library }}",
                --key, signing, "{{ card }};object=signing{{ card_library }}",
                --key, wrapping, "{{ card }};object=wrapping{{ card_library }}",
                --key, post_quantum, "",
              ]
