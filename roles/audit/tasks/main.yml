# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Check the output directory
  ansible.builtin.import_tasks: folder.yml
  vars:
    __keyops_output_dirs:
      keyops_audit_dir: "{{ keyops_audit_dir }}"

- name: Scan the hosts
  ansible.builtin.import_tasks: gather.yml

- name: Evaluate the fleet
  ansible.builtin.import_tasks: judge.yml

- name: Fix modes and owners
  ansible.builtin.include_tasks: fix.yml
  when: keyops_audit_fix | bool

- name: Fail if a finding reaches keyops_audit_fail_at
  ansible.builtin.include_tasks: verdict.yml
  when: keyops_audit_verdict | bool

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
