---
- name: Verify the vault
  hosts: localhost
  gather_facts: false
  module_defaults:
    group/keyops.lifecycle.vault:
      vault: "{{ auditors_vault }}"
  vars:
    receipts: "{{ groups['servers'] | map('extract', hostvars, 'receipts') | flatten }}"
  tasks:
    - name: Read the event log, and compare it with what the hosts have seen
      keyops.lifecycle.lifecycle_log_info:
        expected_heads: "{{ dict(numbers | zip(digests)) | dict2items(key_name='number', value_name='digest') }}"
      vars:
        numbers: "{{ receipts | map(attribute='log_number') }}"
        digests: "{{ receipts | map(attribute='log_digest') }}"
      register: log

    - name: Compare it with what nobody has seen
      keyops.lifecycle.lifecycle_log_info:
        expected_heads:
          - number: "{{ log.head.number }}"
            digest: "{{ '0' * 64 }}"
        fail_on_problems: true
      register: forged
      failed_when: forged.problems | default([]) | map(attribute='kind') != ['cut_off']

    - name: The log must verify, and tell the whole story
      ansible.builtin.assert:
        that:
          - log.valid
          - log.problems == []
          - log.events | map(attribute='number') == range(1, log.head.number + 1) | list
          - (told | reject('search', 'refused|register'))[-4:] == ['request success', 'approve success', 'approve success', 'recover success']
          - "'archive success' in told"
          - "'approve refused' in told or auditors_vault.backend != 'sqlite'"  # an agent declines only in recover.yml
          - "'recover refused' in told"
        fail_msg: "{{ log | to_nice_yaml }}"
        quiet: true
      vars:
        told: "{{ log.events | map(attribute='action') | zip(log.events | map(attribute='outcome')) | map('join', ' ') }}"

    - name: Read the vault without the product
      ansible.builtin.command:
        argv: "{{ list_vault }}"
      register: listed
      changed_when: false

    - name: Every receipt's sealed key and record must be in it
      ansible.builtin.assert:
        that:
          - receipts | length > 0
          - sealed | difference(listed.stdout_lines) == []
          - records | difference(listed.stdout_lines) == []
        fail_msg: "{{ {'receipts': receipts, 'listed': listed.stdout_lines} | to_nice_yaml }}"
        quiet: true
      vars:
        sealed: "{{ receipts | map(attribute='sealed_key') | map('regex_replace', '^', 'sealed/') }}"
        records: "{{ receipts | map(attribute='key_id') | map('regex_replace', '^(.*)$', 'records/\\1/1') }}"
