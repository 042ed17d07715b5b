# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The module rotated_keys decides everything, and says what only Ansible can do for it. Even a skipped task costs each
# host time and a line of output, so those tasks are in rest.yml and after_cas.yml.
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Process the keys
  ansible.builtin.import_tasks: keys.yml
  vars:
    __keyops_previous: {}
  # The vault may know keys that the inventory lacks.
  when: __keyops_keys != [] or __keyops_disks != [] or query('ansible.builtin.varnames', '^keyops_vault$') | length > 0

- name: Run the steps that require further tasks
  ansible.builtin.include_tasks: rest.yml
  when:
    - keyops_rotation.progress is defined
    - keyops_rotation.progress.crls or keyops_rotation.progress.requests.resumes or keyops_rotation.progress.requests.served != []

# A host may have left the CRLs to another, so only now is it known what its CAs have answered.
- name: Run the steps that follow the CAs' replies
  ansible.builtin.include_tasks: after_cas.yml
  when:
    - keyops_rotation.progress is defined or keyops_rotation.has_trust_files is defined
    - >-
      keyops_rotation.has_trust_files is defined or keyops_exports | length > 0
      or __keyops_waits_for_cas | bool or __keyops_needs_pass | bool or __keyops_problems | length > 0

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
