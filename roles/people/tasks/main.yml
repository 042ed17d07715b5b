# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Apply the list
  ansible.builtin.import_tasks: people_step.yml

- name: Obtain and revoke the certificates that need errands
  vars:
    __keyops_routine: people
    __keyops_items: "{{ keyops_people_keys }}"
  block:
    - name: Continue where errands remain
      ansible.builtin.include_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
      when: __keyops_people.waits is defined

- name: Summarize
  keyops.lifecycle._report:
    msg: "{{ __keyops_people.lines }}"

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)

- name: Fail for the people and CRLs that have a problem
  keyops.lifecycle._fail:
    failures: "{{ [dict(__keyops_people.problem, remedies=__keyops_people.remedies | default([]))] }}"
  when: __keyops_people.problem is defined
