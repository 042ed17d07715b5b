---
# One request, one round of approvals, two commands: the first one asks, the second one puts everything back.
- name: Ask
  ansible.builtin.import_playbook: keyops.lifecycle.restore_host
  vars:
    keyops_host: "{{ groups['story'] | first }}"
    keyops_vault: "{{ restorers_vault }}"

- name: Let the first agent approve
  ansible.builtin.import_playbook: ../shared/approve.yml
  vars:
    approving: agent1

- name: See that one agent is not enough
  hosts: story
  gather_facts: false
  tasks:
    - name: Try to recover a key
      keyops.lifecycle.key_recovery:
        vault: "{{ restorers_vault }}"
        request_id: "{{ keyops_request.request_id }}"
        keys:
          - key_id: "{{ lost_key.key_id }}"
            key: "{{ lost_key.key }}"
      vars:
        lost_key: "{{ __keyops_known.results | first }}"
      register: too_early
      failed_when: too_early.error_class | default('') != 'QuorumNotReached'

- name: Let another agent approve
  ansible.builtin.import_playbook: ../shared/approve.yml
  vars:
    approving: agent3

- name: Put everything back
  ansible.builtin.import_playbook: keyops.lifecycle.restore_host
  vars:
    keyops_host: "{{ groups['story'] | first }}"
    keyops_vault: "{{ restorers_vault }}"

- name: See what came back
  hosts: story
  gather_facts: false
  tasks:
    - name: Look at the keys
      ansible.builtin.stat:
        path: "{{ item.key }}"
      loop: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') }}"
      loop_control:
        label: "{{ item.key }}"
      register: back

    - name: Every lost key must be back, with its mode and owner
      ansible.builtin.assert:
        that:
          - __keyops_recovery.results | map(attribute='key') | sort == back.results | map(attribute='item.key') | sort
          - __keyops_recovery.results | map(attribute='agents') | unique == [['agent1', 'agent3']]
          - back.results | map(attribute='stat.exists') | unique == [true]
          - back.results | map(attribute='stat.mode') | list == wanted | map(attribute='mode', default='0600') | list
          - back.results | map(attribute='stat.pw_name') | list == wanted | map(attribute='owner', default='root') | list
        fail_msg: "{{ __keyops_recovery | to_nice_yaml }}"
        quiet: true
      vars:
        wanted: "{{ keyops_keys | selectattr('usage', 'in', ['key_transport', 'key_agreement']) }}"

- name: Restore once more
  ansible.builtin.import_playbook: keyops.lifecycle.restore_host
  vars:
    keyops_host: "{{ groups['story'] | first }}"
    keyops_vault: "{{ restorers_vault }}"

- name: Provision what has no archive
  ansible.builtin.import_playbook: keyops.lifecycle.provision
  vars:
    keyops_hosts: story

- name: See that nothing else was left to do
  hosts: story
  gather_facts: false
  tasks:
    - name: Recovered keys must be what the inventory asks for
      ansible.builtin.assert:
        that:
          - keyops_provisioned.generated is not changed
          - keyops_provisioned.archived is not changed
        fail_msg: "{{ {'generated': keyops_provisioned.generated, 'archived': keyops_provisioned.archived} | to_nice_yaml }}"
        quiet: true
