# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Make the new keys
  keyops.lifecycle.private_key:
    keys: "{{ __keyops_successors | keyops.lifecycle.key_options('private_key') }}"
    vault: "{{ keyops_vault | default(omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"

# If an old key is refused, its successor is the remedy.
- name: See that the records have the certificates of the old ones, wherever they may be archived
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

- name: Archive the nonsigning ones
  keyops.lifecycle.key_archive:
    keys: "{{ __keyops_to_archive }}"
    key_owner: "{{ keyops_key_owner }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    minimum_threshold: "{{ keyops_minimum_threshold }}"
    on_refusal: "{{ keyops_on_refusal }}"
    vault: "{{ keyops_vault }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_to_archive: "{{ __keyops_successors | keyops.lifecycle.key_options('key_archive') }}"
  when: keyops_recovery_groups | length > 0 and __keyops_to_archive | length > 0

- name: Make their certificate requests
  keyops.lifecycle.csr:
    keys: "{{ __keyops_successors | keyops.lifecycle.key_options('csr') }}"
    vault: "{{ keyops_vault | default(omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  when: __keyops_successors | selectattr('request', 'defined') | length > 0

- name: Have their issuers certify them
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
  vars:
    keyops_certify_keys: "{{ __keyops_successors }}"

- name: Get their certificates
  ansible.builtin.include_tasks: certify.yml
  when: keyops_rotation_certify is defined and not ansible_check_mode
