# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The first event of a vault never changes. In a vault that this role has created, it registers the signing keys of the role's agents.
- name: Read the vault's log
  keyops.lifecycle.lifecycle_log_info:
    vault: "{{ __keyops_testing_vault }}"
  check_mode: true  # so that a missing vault counts as an empty one
  register: __keyops_testing_log

- name: Check that the vault belongs to these agents
  ansible.builtin.assert:
    that: __keyops_testing_first_keys == __keyops_testing_own_keys
    fail_msg: >-
      {{ __keyops_testing_vault.path }} was not created by this role for the agents in that directory, or an interrupted run left it
      incomplete. Set keyops_testing_dir to a new directory, or run molecule destroy.
    quiet: true
  vars:
    __keyops_testing_first_keys: "{{ __keyops_testing_log.events[0].on_keys | map(attribute='key_id') | sort }}"
    __keyops_testing_certificates: "{{ query('ansible.builtin.fileglob', keyops_testing_dir ~ '/*-signing.pem') }}"
    __keyops_testing_own_keys: "{{ query('ansible.builtin.file', *__keyops_testing_certificates) | map('keyops.lifecycle.key_id') | sort }}"
  when: __keyops_testing_log.events | length > 0
