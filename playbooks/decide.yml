# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Request a decision to destroy archived keys or release a hold, or carry out an approved decision (docs/reference/vault.md):
#   ansible-playbook -i inventory keyops.lifecycle.decide -e keyops_purpose=destroy -e keyops_key_owner=... -e 'keyops_reason="..."'
#   ansible-playbook -i inventory keyops.lifecycle.decide -e keyops_purpose=destroy -e keyops_decision_id=...
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Request a decision, or carry it out
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    __keyops_done: "{{ __keyops_destruction.results | selectattr('state', 'in', ['destroyed', 'gone', 'protected']) }}"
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
          - keyops_purpose | default('') in ['destroy', 'lift_hold', 'protect']
          - >-
            keyops_decision_id is defined or (keyops_reason is defined and keyops_decision_key is defined
            and keyops_decision_certificate | default('') != ''
            and (keyops_decision_keys is defined or keyops_key_owner is defined or keyops_purpose == 'protect'))
        fail_msg: >-
          Set keyops_vault and keyops_purpose (destroy, lift_hold or protect). To request a decision, also set keyops_reason,
          keyops_key_owner or keyops_decision_keys (key IDs), and keyops_decision_key and keyops_decision_certificate (the files that sign
          it). To carry it out, set keyops_decision_id.
        quiet: true

    - name: Request the decision
      keyops.lifecycle.decision_request:
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        purpose: "{{ keyops_purpose }}"
        keys: "{{ keyops_decision_keys | default(omit) }}"
        key_owner: "{{ omit if keyops_decision_keys is defined else keyops_key_owner | default(omit) }}"
        reason: "{{ keyops_reason }}"
        expires_in: "{{ omit if keyops_expires_in | default('') == '' else keyops_expires_in }}"
        signing_key: "{{ keyops_decision_key }}"
        signing_key_passphrase: "{{ keyops_decision_passphrase | default(omit, true) }}"
        signing_certificate: >-
          {{ lookup('ansible.builtin.file', keyops_decision_certificate | keyops.lifecycle.controller_path) }}
      register: __keyops_decision
      when: keyops_decision_id is not defined

    - name: Show what to tell the agents
      keyops.lifecycle._report:
        msg: >-
          Decision ID: {{ __keyops_decision.decision_id | default('(none in check mode)', true) }}, about {{ __keyops_decision.key_count }} key(s) of
          {{ __keyops_decision.key_owners | join(', ') }}. Run the playbook agents for the letters, and tell the agents this code by
          telephone: {{ __keyops_decision.decision_id | keyops.lifecycle.code if __keyops_decision.decision_id else '(none)' }}
      when: keyops_decision_id is not defined

    - name: Destroy
      keyops.lifecycle.key_destruction:
        vault: "{{ lookup('keyops.lifecycle.vault', 'destroyer') }}"
        decision_id: "{{ keyops_decision_id }}"
        purpose: "{{ keyops_purpose }}"
        expected_heads: "{{ keyops_expected_heads | default([]) | rejectattr('digest', 'in', keyops_known_lost_heads | default([], true)) }}"
        recovery_groups: "{{ __keyops_all_groups }}"
        certificate: "{{ keyops_destruction_certificate | default(omit, true) }}"
        signing_key: "{{ keyops_decision_key | default(omit) }}"
        signing_key_passphrase: "{{ keyops_decision_passphrase | default(omit, true) }}"
      register: __keyops_destruction
      when: keyops_decision_id is defined and keyops_purpose in ['destroy', 'protect']

    - name: Release the holds
      keyops.lifecycle.key_hold:
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        state: absent
        decision_id: "{{ keyops_decision_id }}"
      register: __keyops_released
      when: keyops_decision_id is defined and keyops_purpose == 'lift_hold'

    - name: List the keys
      keyops.lifecycle._report:
        msg: "{{ [__keyops_decision, __keyops_destruction, __keyops_released] | map(attribute='summary', default=[]) | flatten }}"

    - name: Count the keys
      keyops.lifecycle._report:
        msg: >-
          {{ __keyops_done | length }} of {{ __keyops_destruction.results | length }} key(s) {{ 'would be' if ansible_check_mode else 'are' }}
          {{ 'protected' if keyops_purpose == 'protect' else 'destroyed' }}.
      when: __keyops_destruction is not skipped

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)

    - name: Fail if the decision was not carried out for every key
      ansible.builtin.fail:
        msg: "{{ __keyops_destruction.left | join(' ') }}"
      when: __keyops_destruction is not skipped and __keyops_destruction.left | length > 0
