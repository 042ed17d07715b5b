# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ensure that the requester has a key and a certificate
  ansible.builtin.include_role:
    name: keyops.lifecycle.recovery
    tasks_from: requester.yml
    public: true

- name: Forget the results of an earlier use of this role
  ansible.builtin.set_fact:
    __keyops_history_results: []

- name: Request or recover the keys of each owner
  ansible.builtin.include_tasks: history.yml
  loop: "{{ __keyops_people.to_recover }}"
  loop_control:
    loop_var: __keyops_history
    label: "{{ __keyops_history.key_owner }}"

- name: Deliver the recovered keys
  ansible.builtin.import_tasks: people_step.yml
  vars:
    __keyops_answers:
      progress: "{{ __keyops_people.progress }}"
      history_results: "{{ __keyops_history_results }}"
