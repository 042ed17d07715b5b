# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The role apply imports this too. The caller sets __keyops_switched_keys.
- name: Put the new certificates on the cards
  keyops.lifecycle.hsm_certificate:
    keys: "{{ __keyops_on_cards }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_on_cards: >-
      {{ keyops_exports | keyops.lifecycle.card_certificates(__keyops_keys, keyops_issuer) | selectattr('key', 'in', __keyops_switched_keys) | list }}
  when: keyops_exports | length > 0 and __keyops_on_cards | length > 0 and not ansible_check_mode
