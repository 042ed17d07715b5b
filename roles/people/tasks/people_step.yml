# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The routine evaluates keyops_recovery_groups, keyops_people_passwords_to and the requester's variables, so that a failed lookup stops no revocation.
- name: Make the keys match the list
  keyops.lifecycle._people:
    resumes: "{{ __keyops_routine | default('') == 'people' }}"
    inputs:
      options:
        people: "{{ keyops_people }}"
        columns: "{{ keyops_people_columns }}"
        keys: "{{ keyops_people_keys }}"
        issuer: "{{ keyops_issuer }}"
        plaintext_pages: "{{ keyops_people_plaintext_pages }}"
        directory: "{{ keyops_people_dir | default(omit, true) }}"
        ahead: "{{ keyops_rotate_ahead }}"
        before: "{{ keyops_rotate_before | default(omit, true) }}"
        keep_valid: "{{ keyops_people_keep_valid }}"
        departures: "{{ keyops_people_departures | default(omit, true) }}"
        confirm: "{{ keyops_people_confirm | default([], true) }}"
        resend: "{{ keyops_people_resend | default([], true) }}"
        new_device: "{{ keyops_people_new_device | default([], true) }}"
        add_device: "{{ keyops_people_add_device | default([], true) }}"
        lost_device: "{{ keyops_people_lost_device | default([], true) }}"
        reason: "{{ keyops_reason | default(omit, true) }}"
        revoked_by_hand: "{{ keyops_revoked_by_hand | default([], true) }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_people
