# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
    _for_audit: true
  run_once: true

- name: Check the output directory
  ansible.builtin.import_tasks: folder.yml
  vars:
    __keyops_output_dirs:
      keyops_audit_dir: "{{ keyops_audit_dir }}"

- name: Scan the hosts
  ansible.builtin.import_tasks: gather.yml

# Even a skipped task costs each host a worker. So a step that no host asks for is skipped once, for all hosts.
- name: Collect the steps that the hosts ask for
  ansible.builtin.set_fact:
    __keyops_audit_steps: >-
      {{ ansible_play_batch | map('extract', hostvars) | map(attribute='__keyops_audit_gathered._audit.steps', default=[]) | flatten | unique }}
  run_once: true

- name: Inspect the tokens
  ansible.builtin.include_tasks: tokens.yml
  run_once: "{{ 'tokens' not in __keyops_audit_steps | default([]) }}"
  when: keyops_audit_tokens | length > 0

- name: Evaluate the fleet
  ansible.builtin.import_tasks: judge.yml

- name: Fix modes and owners
  ansible.builtin.include_tasks: fix.yml
  run_once: "{{ 'fix' not in __keyops_audit_steps | default([]) }}"
  when: keyops_audit_fix | bool

- name: Fail if a finding reaches keyops_audit_fail_at
  ansible.builtin.import_tasks: verdict.yml
  when: keyops_audit_verdict | bool or 'verdict' in __keyops_audit_steps

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
