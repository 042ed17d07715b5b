# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Export the keys
  block:
    - name: Export the keys to their owners
      keyops.lifecycle.key_export:
        exports: "{{ keyops_exports }}"
        key_owner: "{{ keyops_key_owner }}"
        key_owners: "{{ __keyops_keys | selectattr('key_owner', 'defined') | list | items2dict(value_name='key_owner') }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_delivered
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_delivered.failed | default(false) and __keyops_delivered.changed | default(false)

- name: Write the certificates to the cards
  keyops.lifecycle.hsm_certificate:
    keys: "{{ __keyops_sent_exports | keyops.lifecycle.card_certificates(__keyops_keys, keyops_issuer) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_cards
  # The released option format names the destination's kind of store.
  when: __keyops_sent_exports | selectattr('format', 'defined') | selectattr('format', 'eq', 'token') | length > 0

- name: Write a receipt for each card
  ansible.builtin.template:
    src: receipt.txt.j2
    dest: "{{ keyops_receipts }}/{{ __keyops_card }}.txt"
    mode: "0644"
  loop: "{{ __keyops_cards.results | default([]) | map(attribute='serial') | select | unique }}"
  loop_control:
    loop_var: __keyops_card
  when: keyops_receipts | length > 0

- name: Remove the delivered keys
  keyops.lifecycle.private_key:
    keys: "{{ __keyops_sent_exports | keyops.lifecycle.delivered_keys(__keyops_delivered.results, __keyops_keys) }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    _exports: "{{ __keyops_delivered.results }}"
  register: __keyops_cleared
  when:
    - keyops_remove_delivered | bool
    - __keyops_sent_exports | length > 0

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
