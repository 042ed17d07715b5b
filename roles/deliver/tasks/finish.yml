# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For the exports that have succeeded, even if others have failed.
- name: Write the certificates to the cards
  keyops.lifecycle.hsm_certificate:
    keys: "{{ __keyops_sent_exports | keyops.lifecycle.card_certificates(__keyops_keys, keyops_issuer) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_cards
  # The option format names the destination's kind of store.
  when: __keyops_sent_exports | selectattr('format', 'defined') | map(attribute='format') | map('lower') | select('eq', 'token') | length > 0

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
    keys: >-
      {{ __keyops_sent_exports | keyops.lifecycle.delivered_keys(__keyops_delivered.results, __keyops_keys)
         | rejectattr('key', 'in', __keyops_delivered._needed_keys | default([])) | list }}
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    _exports: "{{ __keyops_delivered.results }}"
  register: __keyops_cleared
  when:
    - keyops_remove_delivered | bool
    - __keyops_sent_exports | length > 0
