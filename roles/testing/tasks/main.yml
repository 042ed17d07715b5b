# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# These agents approve automatically, so they may only be used with their own vault, and with hosts that have no other.
- name: Reject a host whose inventory has a vault
  ansible.builtin.assert:
    that: hostvars[inventory_hostname].keyops_vault | default(__keyops_testing_vault) == __keyops_testing_vault
    fail_msg: >-
      {{ inventory_hostname }} belongs to a fleet with a vault: the inventory, or -e, sets keyops_vault. Use a separate test inventory without keyops_vault.
    quiet: true

- name: Reject a vault that this role did not create
  ansible.builtin.include_tasks: recognise.yml

- name: Use a separate state directory on a local host
  ansible.builtin.set_fact:
    keyops_state_dir: "{{ keyops_testing_dir }}/{{ inventory_hostname }}"
  when:
    - ansible_connection == 'local'
    - keyops_state_dir is undefined

- name: Read the host's receipts
  keyops.lifecycle.private_key_info:
    search:
      paths: []
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_testing_host

- name: Reject a host that has archived keys in another vault
  ansible.builtin.assert:
    that: __keyops_testing_elsewhere | length == 0
    fail_msg: >-
      {{ inventory_hostname }} has archived keys in another vault ({{ __keyops_testing_elsewhere | join(', ') }}), so it is in use, or left
      from an earlier test. Test with a new host.
    quiet: true
  vars:
    __keyops_testing_archived: "{{ __keyops_testing_log.events | map(attribute='on_keys') | flatten | map(attribute='key_id') }}"
    __keyops_testing_elsewhere: "{{ __keyops_testing_host.receipts | map(attribute='key_id') | difference(__keyops_testing_archived) }}"

- name: Create the vault and its agents
  ansible.builtin.include_tasks: make.yml
  when: __keyops_testing_log.events | length == 0

- name: Set the host's vault and recovery groups
  ansible.builtin.set_fact:
    keyops_vault: "{{ __keyops_testing_vault }}"
    keyops_recovery_groups: "{{ __keyops_testing_recovery_groups }}"
    keyops_reason: a test

- name: Provide a throwaway CA
  ansible.builtin.include_tasks: ca.yml
  when: keyops_testing_ca | bool
