# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Archive the nonsigning keys
  keyops.lifecycle.key_archive:
    keys: "{{ __keyops_to_archive }}"
    predecessors: true
    other_keys: "{{ __keyops_keys | keyops.lifecycle.key_locations if __keyops_has_keys_to_archive else [] }}"
    # A host with nothing to archive needs no valid owner, groups or policy.
    key_owner: "{{ keyops_key_owner if __keyops_has_keys_to_archive else inventory_hostname }}"
    recovery_groups: "{{ lookup('ansible.builtin.vars', 'keyops_recovery_groups') if __keyops_has_keys_to_archive else [] }}"
    minimum_threshold: "{{ keyops_minimum_threshold }}"
    on_refusal: "{{ keyops_on_refusal }}"
    vouched_certificates: "{{ keyops_vouched_certificates }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
    policy: "{{ keyops_policy | default(omit) if __keyops_has_keys_to_archive else omit }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    _registers_declared: true
    _standalone: "{{ __keyops_standalone | default(omit) }}"
  register: __keyops_archived
  failed_when: __keyops_archived is failed and __keyops_archived.error_class | default('') != 'KeyLost'
  vars:
    # The options of delivered keys are not evaluated.
    __keyops_undelivered_keys: >-
      {{ __keyops_keys | selectattr('key', 'defined') | rejectattr('key', 'in', dict.fromkeys(__keyops_delivered_keys)) | list
           + __keyops_keys | selectattr('key', 'undefined') | list
         if __keyops_delivered_keys is defined else __keyops_keys or [] }}
    __keyops_to_archive: "{{ __keyops_undelivered_keys | keyops.lifecycle._usable_keys('key_archive') }}"
    __keyops_has_keys_to_archive: "{{ __keyops_undelivered_keys | keyops.lifecycle._has_keys_to_archive }}"
  # Without a key to archive, the task only warns of the keys that the vault knows and the list lacks.
  when: >-
    __keyops_to_archive | length > 0
    or (lookup('keyops.lifecycle._has_undeclared_keys', lookup('keyops.lifecycle.vault', 'archiver', default=none, errors='ignore'))
        and lookup('keyops.lifecycle._can_check_host'))
