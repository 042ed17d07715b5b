# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Replace the keys
  vars:
    keyops_rotate_only: "{{ __keyops_affected }}"
    __keyops_items: "{{ keyops_keys | selectattr('key', 'in', __keyops_affected) | list }}"
  block:
    # A banned key is due for rotation. A key that only this host knows is selected by its key ID.
    - name: Rotate them
      ansible.builtin.include_role:
        name: keyops.lifecycle.rotate
      vars:
        keyops_rotate_key_ids: "{{ __keyops_copies.results | rejectattr('found') | map(attribute='key_id') | select | list }}"

    - name: Find their predecessors
      keyops.lifecycle.key_rotation_info:
        keys: "{{ __keyops_items | keyops.lifecycle.key_options('key_rotation', keyops_issuer | default({})) }}"
        ahead: 0d
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_rotated

    - name: Remove the stolen decryption keys that the current agents can recover, or that may be lost
      keyops.lifecycle.private_key:
        keys: "{{ __keyops_removable }}"
        recovery_groups: "{{ keyops_recovery_groups | default([]) }}"
        vault: "{{ keyops_vault }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      vars:
        __keyops_options: "{{ __keyops_items | keyops.lifecycle.key_options('key_rotation', keyops_issuer | default({})) }}"
        __keyops_waived: >-
          {{ __keyops_rotated.results | keyops.lifecycle.retired_keys(__keyops_options, __keyops_stolen)
             | selectattr('destroy_unarchived', 'defined') | selectattr('destroy_unarchived') }}
        __keyops_removable: >-
          {{ __keyops_rotated.results | keyops.lifecycle.retired_keys(__keyops_options, hostvars.localhost.__keyops_compromise.recoverable)
             | union(__keyops_waived) }}
      when: __keyops_removable | length > 0
  rescue:
    - name: Record the failure for the report
      ansible.builtin.set_fact:
        __keyops_failure: "{{ ansible_failed_result.msg | default('see above') }}"

- name: Search again
  ansible.builtin.import_tasks: find_copies.yml
  when: not ansible_check_mode
