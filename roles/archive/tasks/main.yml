# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Skip the keys that were delivered
  ansible.builtin.include_role:
    name: keyops.lifecycle.deliver
    tasks_from: delivered.yml
  when: keyops_exports | default([]) | length > 0 and keyops_remove_delivered | default(true) | bool

- name: Archive the keys, and those of the disks even after a failure
  block:
    - name: Archive
      ansible.builtin.import_tasks: archive.yml
  always:
    - name: Check and enrol the disk keys
      keyops.lifecycle.disk_keys:
        disks: "{{ __keyops_disks }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_archived_disks
      when: __keyops_disks != []

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)

- name: Fail if a key is lost
  keyops.lifecycle.inventory_check:
  vars:
    __keyops_fails_with: "{{ [__keyops_archived] }}"
  when: __keyops_archived.error_class | default('') == 'KeyLost'
