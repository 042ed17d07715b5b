---
all:
  vars:
    scenario_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_EPHEMERAL_DIRECTORY') }}"
    project_folder: "{{ lookup('ansible.builtin.env', 'MOLECULE_PROJECT_DIRECTORY') }}"
    # Discovery may find another Python first; and modules on this machine must not write to the home folder.
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
    ansible_remote_tmp: "{{ scenario_folder }}/tmp"
    people: ["{{ ansible_playbook_python }}", "{{ project_folder }}/molecule/ten_years/people.py"]
    keyops_vault: >-
      {{ lookup('ansible.builtin.env', 'TEN_YEARS_VAULT', default='{}') | from_json or {'path': scenario_folder ~ '/vault/vault.db', 'create': true} }}
    keyops_deposit_key: "{{ scenario_folder }}/agency/owner.key"
    keyops_deposits: "{{ {'notary': scenario_folder ~ '/agency/deposit.db'} if keyops_deposit_key is file else {} }}"
    anna_is_lost: "{{ (scenario_folder ~ '/people/anna') is not exists }}"
  hosts:
    localhost:
      ansible_connection: local
  children:
    servers:
      vars:
        ansible_connection: local
        keys_folder: "{{ scenario_folder }}/hosts/{{ inventory_hostname }}"
        keyops_state_dir: "{{ keys_folder }}/state"
        keyops_recovery_groups:
          - name: office
            threshold: 2
            agents: "{{ lookup('keyops.lifecycle.agents', scenario_folder ~ '/office') }}"
            lost: "{{ ['anna'] if anna_is_lost else [] }}"
            successors: "{{ {'anna': 'emil'} if anna_is_lost else {} }}"
          - name: notary
            threshold: 2
            agents: "{{ lookup('keyops.lifecycle.agents', scenario_folder ~ '/notary') }}"
      hosts:
        # Retired after the second rotation of its key.
        mail1:
          keyops_keys:
            - key: "{{ keys_folder }}/mail.key"
              usage: key_transport
              algorithm: rsa-2048
        # Lives on.
        files1:
          keyops_keys:
            - key: "{{ keys_folder }}/files.key"
              usage: key_agreement
              algorithm: ec-p256
    agents:
      vars:
        ansible_connection: local
        agent_folder: "{{ scenario_folder }}/people/{{ inventory_hostname }}"
        agent_options: [--algorithm, encryption, ec-p256, --algorithm, wrapping, rsa-2048]
      children:
        first_generation:
          hosts:
            anna:
            ben:
            cleo:
        later_generations:
          hosts:
            dora:
            emil:
            fritz:
            gina:
            hans:
        agency:
          hosts:
            nina:
            otto:
