# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Update the cards, and report the keys' problems even if that fails
  block:
    - name: Put the new certificates on the cards
      keyops.lifecycle.hsm_certificate:
        keys: "{{ __keyops_on_cards }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      vars:
        __keyops_on_cards: >-
          {{ keyops_exports | keyops.lifecycle.card_certificates(__keyops_keys, keyops_issuer) | selectattr('key', 'in', keyops_rotation.switched) | list }}
      when: keyops_exports | length > 0 and __keyops_on_cards | length > 0 and not ansible_check_mode
  always:
    - name: Fail for the keys that have a problem
      keyops.lifecycle._fail:
        failures: "{{ __keyops_failures }}"
      vars:
        __keyops_failures: "{{ [keyops_rotation, __keyops_served] | selectattr('fails_later', 'defined') | list }}"
      when: __keyops_failures | length > 0
