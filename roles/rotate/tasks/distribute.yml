# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Update the roots and CRLs, and then the cards
  block:
    - name: Update ca_file and crl_file
      ansible.builtin.include_role:
        name: keyops.lifecycle.services
        tasks_from: trust.yml
      vars:
        __keyops_trust_caller: rotate
        __keyops_rotation_round:
          served: "{{ __keyops_trust.served | default([]) }}"
          handlers: "{{ not __keyops_own_play | default(false) }}"
      when: keyops_rotation.has_trust_files is defined
  rescue:
    - name: Fail for these files, and for the keys that have a problem
      keyops.lifecycle._fail:
        failures: "{{ __keyops_problems + [ansible_failed_result] }}"
  always:
    - name: Put the new certificates on the cards
      keyops.lifecycle.hsm_certificate:
        keys: "{{ __keyops_on_cards }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      vars:
        __keyops_on_cards: >-
          {{ keyops_exports | keyops.lifecycle.card_certificates(__keyops_keys, keyops_issuer) | selectattr('key', 'in', keyops_rotation.switched) | list }}
      when: keyops_exports | length > 0 and __keyops_on_cards | length > 0 and not ansible_check_mode
