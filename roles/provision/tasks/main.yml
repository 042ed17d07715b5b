# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# What few hosts have is in files of its own: a task that is skipped costs a tenth of a ping, for each host.
- name: Prepare
  ansible.builtin.include_tasks: before.yml
  when: >-
    keyops_strict | bool or keyops_policy is defined or keyops_tokens | length > 0 or keyops_exports | default([]) | length > 0

- name: Generate, archive, request
  ansible.builtin.import_tasks: keys.yml

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)

- name: Finish
  ansible.builtin.include_tasks: after.yml
  when: >-
    __keyops_generated.error_class | default('') == 'KeyLost'
    or __keyops_present_keys | keyops.lifecycle.by_issuer(keyops_issuer) | length > 0
    or __keyops_present_keys | keyops.lifecycle.key_options('key_services', none, keyops_rotation_notify is defined) | length > 0
