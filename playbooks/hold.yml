# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Place a legal hold, which prevents the destruction of archived keys (docs/reference/vault.md):
#   ansible-playbook -i inventory keyops.lifecycle.hold -e keyops_key_owner=alice@example.com -e 'keyops_reason="lawsuit 12 O 345/26"'
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Hold archived keys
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
          - query('ansible.builtin.varnames', '^keyops_vault(_of)?$') | length > 0
          - keyops_reason is defined
          - keyops_key_owner is defined or keyops_decision_keys is defined
        fail_msg: Set keyops_vault, keyops_reason, and keyops_key_owner or keyops_decision_keys (key IDs).
        quiet: true

    - name: Place the holds
      keyops.lifecycle.key_hold:
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        keys: "{{ keyops_decision_keys | default(omit) }}"
        key_owner: "{{ omit if keyops_decision_keys is defined else keyops_key_owner }}"
        reason: "{{ keyops_reason }}"
      register: __keyops_held

    - name: List the keys
      keyops.lifecycle._report:
        msg: "{{ __keyops_held.summary }}"

    - name: Count the held keys
      keyops.lifecycle._report:
        msg: >-
          {{ __keyops_held.results | length }} key(s) {{ 'would be' if ansible_check_mode else 'are' }} held,
          {{ __keyops_held.results | selectattr('changed') | length }} of them by this run,
          because: {{ keyops_reason }}

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
