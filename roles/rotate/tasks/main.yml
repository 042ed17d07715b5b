# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Even a skipped task costs each host time and a line of output, so the work is in rotate.yml.
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Find the keys that are due
  keyops.lifecycle.key_rotation_info:
    keys: "{{ __keyops_rotation_keys }}"
    key_ids: "{{ keyops_rotate_key_ids }}"
    before: "{{ keyops_rotate_before | default(omit) }}"
    ahead: "{{ keyops_rotate_ahead }}"
    keep: "{{ keyops_rotate_keep | default(omit) }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault: "{{ keyops_vault | default(omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_rotation
  # Without the filter where possible: Ansible prints a filter's error in a condition three times.
  when: keyops_keys != [] and (keyops_rotate_only | length == 0 or query('ansible.builtin.vars', '__keyops_rotation_keys') | first | length > 0)

- name: Rotate
  ansible.builtin.include_tasks: "{{ 'rotate.yml' if __keyops_has_work | bool else 'services.yml' }}"
  when: __keyops_has_work | bool or __keyops_has_services | bool

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
