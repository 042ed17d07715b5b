# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Write a deposit for an escrow agency, or store its receipt (docs/reference/vault.md):
#   ansible-playbook -i inventory keyops.lifecycle.deposit -e keyops_deposit_group=notary -e keyops_deposit_file=... -e keyops_deposit_key=...
#   ansible-playbook -i inventory keyops.lifecycle.deposit -e keyops_deposit_receipt=... -e keyops_deposit_receipt_certificate=...
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Deposit keys with an escrow agency
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml, vars/recovery_groups.yml]
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - query('ansible.builtin.varnames', '^keyops_vault(_of)?$') | length > 0
          - >-
            (keyops_deposit_group is defined and keyops_deposit_file | default('') != '' and keyops_deposit_key is defined)
            or (keyops_deposit_receipt | default('') != '' and keyops_deposit_receipt_certificate | default('') != '')
        fail_msg: >-
          Set keyops_vault. To write a deposit, also set keyops_deposit_group, keyops_deposit_file and keyops_deposit_key; to store a
          receipt, keyops_deposit_receipt and keyops_deposit_receipt_certificate.
        quiet: true

    - name: Write the deposit
      keyops.lifecycle.escrow_deposit:
        vault: "{{ lookup('keyops.lifecycle.vault', 'migrator') }}"
        group: "{{ keyops_deposit_group }}"
        recovery_groups: "{{ __keyops_all_groups }}"
        dest: "{{ keyops_deposit_file }}"
        signing_key: "{{ keyops_deposit_key }}"
        signing_key_passphrase: "{{ keyops_deposit_passphrase | default(omit, true) }}"
      register: __keyops_written
      when: keyops_deposit_file | default('') != ''

    - name: Show what was written
      keyops.lifecycle._report:
        msg: >-
          {{ __keyops_written.dest }} {{ ('would be written' if ansible_check_mode else 'was written') if __keyops_written is changed else 'is up to date' }},
          with {{ __keyops_written.key_count }} key(s). The agency verifies it with the playbook verify_deposit, and returns a receipt.
      when: keyops_deposit_file | default('') != ''

    - name: Store the receipt
      keyops.lifecycle.deposit_receipt:
        vault: "{{ lookup('keyops.lifecycle.vault', 'migrator') }}"
        receipt: "{{ keyops_deposit_receipt }}"
        recovery_groups: "{{ __keyops_all_groups }}"
        certificate: "{{ lookup('ansible.builtin.file', keyops_deposit_receipt_certificate | keyops.lifecycle.controller_path) }}"
      register: __keyops_received
      when: keyops_deposit_receipt | default('') != ''

    - name: Show what the agency does not have yet
      keyops.lifecycle._report:
        msg: >-
          The agency has the deposit of {{ __keyops_received.deposited }}, with {{ __keyops_received.key_count }} key(s). Archived or changed since:
          {{ __keyops_received.results | map(attribute='key_owner') | unique | sort | join(', ') or 'none' }}.
      when: keyops_deposit_receipt | default('') != ''

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)

    - name: Fail if the agency cannot use the deposit
      ansible.builtin.fail:
        msg: >-
          The current escrow agents cannot decrypt {{ __keyops_unusable | length }} key(s) of this deposit, such as
          {{ __keyops_unusable[0].host }}:{{ __keyops_unusable[0].key }}. Complete the handover in their group if it is unfinished
          (docs/reference/agents.md), then write a new deposit and store its receipt.
      vars:
        __keyops_unusable: >-
          {{ (__keyops_received if keyops_deposit_receipt | default('') != '' else __keyops_written).results | selectattr('state', 'eq', 'unusable') }}
      when: __keyops_unusable | length > 0
