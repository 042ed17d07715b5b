# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# If an old key is refused, its successor is the remedy.
- name: Archive the old keys and their certificates, where permitted
  keyops.lifecycle.key_archive:
    keys: "{{ __keyops_to_archive }}"
    key_owner: "{{ keyops_key_owner }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    minimum_threshold: "{{ keyops_minimum_threshold }}"
    on_refusal: skip
    vault: "{{ keyops_vault }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_replaced: "{{ __keyops_successors | map(attribute='place') | list }}"
    __keyops_to_archive: "{{ keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_replaced)) | keyops.lifecycle.key_options('key_archive') }}"
  when: keyops_recovery_groups | length > 0 and __keyops_to_archive | length > 0

- name: Process the keys
  vars:
    __keyops_passed: "{{ __keyops_successors + keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_renewed_paths)) | list }}"
    __keyops_recorded_keys: "{{ __keyops_passed | keyops.lifecycle.key_options('key_archive') if keyops_recovery_groups else [] }}"
  block:
    - name: Generate, archive and certify the keys
      keyops.lifecycle.provisioned_keys:
        generate: "{{ __keyops_successors | keyops.lifecycle.key_options('private_key') }}"
        archive: "{{ __keyops_recorded_keys }}"
        request: "{{ __keyops_passed | keyops.lifecycle.key_options('csr') }}"
        certify: "{{ __keyops_certifiable | keyops.lifecycle.key_options('key_certificate', keyops_issuer) }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        on_refusal: "{{ keyops_on_refusal }}"
        vault: "{{ keyops_vault | default(omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_prepared_keys
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_prepared_keys is failed and __keyops_prepared_keys is changed

    - name: Obtain the certificates that require further tasks
      ansible.builtin.include_role:
        name: keyops.lifecycle.certify
        tasks_from: waiting.yml
      vars:
        keyops_certify_keys: "{{ __keyops_certifiable }}"
        __keyops_waiting_rows: "{{ __keyops_prepared_keys.certified.waiting }}"
      when: __keyops_prepared_keys.certified.waiting is defined

- name: Get their certificates
  ansible.builtin.include_tasks: certify.yml
  when: keyops_rotation_certify is defined and __keyops_successors | length > 0 and not ansible_check_mode
