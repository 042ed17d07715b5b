# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Update the cards, and report the keys' problems even if that fails
  block:
    - name: Put the new certificates on the cards
      ansible.builtin.import_tasks: update_cards.yml
      vars:
        __keyops_switched_keys: "{{ keyops_rotation.switched | default([]) }}"
  always:
    - name: Fail for the keys that have a problem
      keyops.lifecycle._fail:
        failures: "{{ __keyops_failures }}"
      vars:
        __keyops_failures: "{{ [keyops_rotation, __keyops_served] | selectattr('fails_later', 'defined') | list }}"
      when: __keyops_failures | length > 0
