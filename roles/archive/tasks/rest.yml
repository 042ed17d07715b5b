# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Skip the keys that were delivered
  ansible.builtin.include_role:
    name: keyops.lifecycle.deliver
    tasks_from: delivered.yml
  when: __keyops_delivers | bool and __keyops_keys != []

- name: Archive the keys, and those of the disks even after a failure
  block:
    - name: Archive the keys that were not delivered
      ansible.builtin.include_tasks: archive.yml  # a skipped import would overwrite the result
      when: __keyops_delivers | bool
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_archived.failed | default(false) and __keyops_archived.changed | default(false)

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

# If the first host has lost a key, perhaps none reaches the warning in main.yml.
- name: Warn of mistakes in the inventory before failing
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool) and __keyops_archived.error_class | default('') == 'KeyLost'
  vars:  # no host is contacted, so the run need not have the first host's password
    ansible_become: false
    ansible_become_password: ""

- name: Fail if a key is lost, or a list cannot be read
  keyops.lifecycle._fail:
    failures: "{{ __keyops_failures }}"
  vars:
    __keyops_failures: >-
      {{ ([__keyops_archived] if __keyops_archived.error_class | default('') == 'KeyLost' else []) + query('keyops.lifecycle._unreadable_lists') }}
  when: __keyops_failures | length > 0
