# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The module does all that it can, and returns what needs a task. Each of the three includes ends by calling it again.
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Apply the list
  ansible.builtin.import_tasks: apply.yml

- name: Obtain the certificates that require further tasks
  ansible.builtin.include_tasks: certify.yml
  when: __keyops_people.to_certify is defined

- name: Revoke certificates
  ansible.builtin.include_tasks: revoke.yml
  when: __keyops_people.to_revoke is defined

- name: Request or recover the histories
  ansible.builtin.include_tasks: histories.yml
  when: __keyops_people.to_recover is defined

- name: Summarize
  ansible.builtin.debug:
    msg: "{{ __keyops_people.lines }}"

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)

- name: Fail for the people who have a problem
  keyops.lifecycle._fail:
    failures: "{{ [dict(__keyops_people.problem, remedies=__keyops_people.remedies | default([]))] }}"
  when: __keyops_people.problem is defined
