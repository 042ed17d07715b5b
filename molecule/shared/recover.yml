---
- name: Ask for the lost keys
  ansible.builtin.import_playbook: keyops.lifecycle.request
  vars:
    keyops_host: "{{ groups['story'] | first }}"
    keyops_vault: "{{ restorers_vault }}"
    keyops_reason: lost
    keyops_request_places: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') | map(attribute='key') }}"

- name: Let the first agent approve
  ansible.builtin.import_playbook: approve.yml
  vars:
    approving: agent1

- name: See that one agent is not enough
  hosts: story
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ restorers_vault }}"
  tasks:
    - name: Let the second agent decline
      ansible.builtin.command:
        argv:
          - "{{ playbook_dir }}/../../tests/tools/keyops-agent"
          - answer
          - "{{ lookup('ansible.builtin.fileglob', letters ~ '/outbox/agent2-approve-*') }}"
          - --decline=I cannot reach the requester
          - --dir={{ hostvars.agent2.agent_folder }}
          - --output={{ letters }}/inbox
        stdin: "{{ lookup('ansible.builtin.file', hostvars.agent2.agent_folder ~ '/passphrase') }}"
      vars:
        letters: "{{ restorers_vault.path | dirname }}/letters"
      changed_when: true
      delegate_to: agent2

    - name: Try to recover a key
      keyops.lifecycle.key_recovery:
        request_id: "{{ keyops_request.request_id }}"
        keys:
          - key_id: "{{ keyops_request.results[0].key_id }}"
            key: "{{ (__keyops_selected.results | selectattr('key_id', 'eq', keyops_request.results[0].key_id) | first).key }}"
        letters: true
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: too_early
      failed_when: too_early.error_class | default('') != 'QuorumNotReached'

- name: Let another agent approve
  ansible.builtin.import_playbook: approve.yml
  vars:
    approving: agent3

- name: Put the keys back
  ansible.builtin.import_playbook: keyops.lifecycle.recover
  vars:
    keyops_host: "{{ groups['story'] | first }}"
    keyops_vault: "{{ restorers_vault }}"
    keyops_request_id: "{{ hostvars[groups['story'] | first].keyops_request.request_id }}"

- name: See what came back
  hosts: story
  gather_facts: false
  tasks:
    - name: Every lost key must be back, by the shares of the two agents
      ansible.builtin.assert:
        that:
          - __keyops_recovery.results | map(attribute='key') | sort == lost | sort
          - __keyops_recovery.results | map(attribute='changed') | unique == [true]
          - __keyops_recovery.results | map(attribute='agents') | unique == [['agent1', 'agent3']]
          - __keyops_recovery.results | map(attribute='problems') | flatten == []
        fail_msg: "{{ __keyops_recovery | to_nice_yaml }}"
        quiet: true
      vars:
        lost: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') | map(attribute='key') }}"

- name: Put the keys back once more
  ansible.builtin.import_playbook: keyops.lifecycle.recover
  vars:
    keyops_host: "{{ groups['story'] | first }}"
    keyops_vault: "{{ restorers_vault }}"
    keyops_request_id: "{{ hostvars[groups['story'] | first].keyops_request.request_id }}"

- name: Provision once more
  ansible.builtin.import_playbook: keyops.lifecycle.provision
  vars:
    keyops_hosts: story

- name: See that nothing was left to do
  hosts: story
  gather_facts: false
  tasks:
    - name: Recovered keys must be what the inventory asks for
      ansible.builtin.assert:
        that:
          - __keyops_recovery is not changed
          - keyops_provisioned.generated is not changed
          - keyops_provisioned.archived is not changed
        fail_msg: "{{ {'generated': keyops_provisioned.generated, 'archived': keyops_provisioned.archived} | to_nice_yaml }}"
        quiet: true
