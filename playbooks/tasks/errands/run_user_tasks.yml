# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The user's tasks for an issuer. Each file gets only the variable that is documented for it.
- name: Read the errand
  ansible.builtin.set_fact:  # a fact, so that it stays the same within a role that those tasks include
    __keyops_tasks: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).own[__keyops_errand.index] }}"

- name: Run your tasks, and continue with the other keys if they fail
  block:
    - name: Run your tasks
      ansible.builtin.include_tasks: "{{ __keyops_tasks.path | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_to_certify: "{{ __keyops_tasks.variables.keyops_to_certify }}"
        keyops_dns_challenge: "{{ __keyops_tasks.variables.keyops_dns_challenge }}"
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_errand_failure.yml
