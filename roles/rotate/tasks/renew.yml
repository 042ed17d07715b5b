# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Make the CSRs
  keyops.lifecycle.csr:
    keys: "{{ __keyops_items | keyops.lifecycle.key_options('csr') }}"
    vault: "{{ keyops_vault | default(omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  vars:
    __keyops_items: "{{ keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_renewed_paths)) }}"

- name: Have their issuers renew the certificates
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
  vars:
    keyops_certify_keys: "{{ __keyops_renewed_keys }}"

- name: Put the new certificates into the records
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
    __keyops_to_archive: "{{ keyops_keys | selectattr('key', 'in', dict.fromkeys(__keyops_renewed_paths)) | keyops.lifecycle.key_options('key_archive') }}"
  when: keyops_recovery_groups | length > 0 and __keyops_to_archive | length > 0 and not ansible_check_mode
