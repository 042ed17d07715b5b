# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: true
  run_once: true
  when: keyops_strict | bool

- name: See that each path of keyops_rotate_only is one of keyops_keys
  ansible.builtin.include_tasks: only.yml
  when: keyops_rotate_only | length > 0

- name: Compare with the policy
  ansible.builtin.import_role:
    name: keyops.lifecycle.provision
    tasks_from: policy.yml

- name: See what is due
  ansible.builtin.import_tasks: plan.yml

- name: Make, archive and certify the new keys
  ansible.builtin.include_tasks: successors.yml
  when: __keyops_successors | length > 0

- name: Let them take their places, and notify the services
  ansible.builtin.include_tasks: switch.yml
  when: keyops_rotation.results | default([]) | rejectattr('state', 'in', ['current', 'missing']) | length > 0

- name: Remove the old keys whose time is over
  ansible.builtin.include_tasks: retire.yml
  when: __keyops_retired | length > 0
  vars:
    __keyops_retired: "{{ keyops_rotation.results | default([]) | map(attribute='old') | flatten | selectattr('retire') }}"

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)

- name: Stop where a key is lost
  ansible.builtin.fail:
    msg: "{{ keyops_rotation.lost }}"
  when: keyops_rotation.lost | default('', true) | length > 0
