# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Require keyops_vault
  keyops.lifecycle._fail:
    failures:
      - msg: Set keyops_vault, with a credential that may request and restore keys.
  when: query('ansible.builtin.varnames', '^keyops_vault$') | length == 0

- name: Ensure that the requester has a key and a certificate
  ansible.builtin.include_role:
    name: keyops.lifecycle.recovery
    tasks_from: requester.yml
    public: true

# data_recovery validates the signer below. It must be the requester, or a replaced key of the requester according to the event log.
- name: Check whether the directory is already sealed
  keyops.lifecycle.data_recovery_info:
    folders:
      - folder: "{{ keyops_data_folder }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_data_found

- name: Look up the ID of an owner who is given by address
  keyops.lifecycle.key_archive_info:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    key_owner: "{{ keyops_data_owner }}"
    keys: []
  register: __keyops_data_owner_found
  when:
    - __keyops_data_before.sound
    - __keyops_data_before.key_owner != keyops_data_owner

- name: Fail if the sealed directory is modified, or belongs to another owner
  keyops.lifecycle._fail:
    failures:
      - msg: >-
          {{ keyops_data_folder }} was sealed{{ ' and has since been modified: ' ~ __keyops_data_before.problems | join('; ')
          if __keyops_data_before.problems else ' for another owner. Choose another keyops_data_folder' }}.
  when:
    - __keyops_data_before.sealed
    - not __keyops_data_before.sound or __keyops_data_before.key_owner != __keyops_data_owner_found.key_owner | default(keyops_data_owner)

- name: Request the keys
  ansible.builtin.include_tasks: ask.yml
  when:
    - not (__keyops_data_done | bool)
    - not __keyops_data_before.request_open

# The run that has just created the recovery request checks for approvals only if it must wait for them. A sealed directory is compared with
# the sources and with the event log, whose newest event for the request names the summary.
- name: Decrypt
  ansible.builtin.include_tasks: decrypt.yml
  when:
    - __keyops_data_request | length > 0
    - keyops_data_wait | int > 0 or keyops_request | default({}) is not changed

- name: Report the contents of the directory
  ansible.builtin.include_tasks: tell.yml

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
