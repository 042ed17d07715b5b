# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Check that each path of keyops_rotate_only is in keyops_keys
  ansible.builtin.include_tasks: only.yml
  when: keyops_rotate_only | length > 0

- name: Compare with the policy
  ansible.builtin.import_role:
    name: keyops.lifecycle.provision
    tasks_from: policy.yml

- name: Report what is due
  ansible.builtin.import_tasks: plan.yml

- name: Generate, archive and certify the new keys, and renew the certificates that are due
  ansible.builtin.include_tasks: successors.yml
  when: __keyops_successors | length > 0 or __keyops_renewed_keys | length > 0

- name: Switch to the new keys, and notify the services
  ansible.builtin.include_tasks: switch.yml
  when: __keyops_switching | bool

- name: Bring the services up to date
  ansible.builtin.import_tasks: services.yml
  when: __keyops_has_services | bool and not (__keyops_switching | bool)

- name: Remove the old keys whose retention period has passed
  ansible.builtin.include_tasks: retire.yml
  when: __keyops_retired | length > 0

- name: Fail if a key is lost or shared, or its certificate cannot be renewed
  ansible.builtin.fail:
    msg: "{{ __keyops_left_undone | join('. ') }}"
  when: __keyops_left_undone | length > 0
