# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Verify a deposit and sign a receipt, on the escrow agency's own machine (docs/reference/vault.md):
#   ansible-playbook keyops.lifecycle.verify_deposit -e keyops_deposit_file=... -e keyops_depositor_certificate=... -e keyops_deposit_receipt=...
#     -e keyops_deposit_key=...
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Verify a deposit
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml]
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - keyops_deposit_file | default('') != ''
          - keyops_depositor_certificate | default('') != ''
          - keyops_deposit_receipt | default('') != ''
          - keyops_deposit_key is defined
        fail_msg: >-
          Set keyops_deposit_file, keyops_depositor_certificate (the depositor's, received in person),
          keyops_deposit_receipt (the file to write), and keyops_deposit_key (your key for receipts).
        quiet: true

    - name: Verify the deposit, and sign the receipt
      keyops.lifecycle.deposit_verification:
        vault:
          path: "{{ keyops_deposit_file | keyops.lifecycle.controller_path }}"
        depositor_certificate: >-
          {{ lookup('ansible.builtin.file', keyops_depositor_certificate | keyops.lifecycle.controller_path) }}
        receipt: "{{ keyops_deposit_receipt }}"
        signing_key: "{{ keyops_deposit_key }}"
        signing_key_passphrase: "{{ keyops_deposit_passphrase | default(omit, true) }}"
      register: __keyops_verified

    - name: Show the contents of the deposit
      keyops.lifecycle._report:
        msg: >-
          The deposit is intact: {{ __keyops_verified.key_count }} key(s) of {{ __keyops_verified.key_owners | join(', ') }}, written
          {{ __keyops_verified.created }}. Send {{ keyops_deposit_receipt }} to the owner.

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
