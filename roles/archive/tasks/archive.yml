# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Archive the keys
  block:
    - name: Archive the nonsigning keys
      keyops.lifecycle.key_archive:
        keys: "{{ __keyops_to_archive }}"
        predecessors: true
        other_keys: "{{ __keyops_keys | keyops.lifecycle.key_locations }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        on_refusal: "{{ keyops_on_refusal }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_archived
      failed_when: __keyops_archived is failed and __keyops_archived.error_class | default('') != 'KeyLost'
      vars:
        __keyops_registers_declared: true
        # The options of delivered keys are not evaluated. An item that lacks the option key is kept, to be refused.
        __keyops_to_archive: >-
          {{ (__keyops_keys | selectattr('key', 'undefined') | list
              + __keyops_keys | selectattr('key', 'defined') | rejectattr('key', 'in', dict.fromkeys(__keyops_delivered_keys | default([]))) | list)
             | keyops.lifecycle.key_options('key_archive') }}
      when: __keyops_to_archive | length > 0
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_archived.failed | default(false) and __keyops_archived.changed | default(false)
