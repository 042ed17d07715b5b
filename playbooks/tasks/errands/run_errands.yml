# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For a round with other errands than those for CAs on hosts.
- name: Run the errands
  ansible.builtin.include_tasks: "{{ __keyops_errand.file }}"
  loop: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).includes }}"
  loop_control:
    loop_var: "__keyops_item_of_{{ __keyops_routine }}"  # a role in the user's tasks has a loop within this one
    label: "{{ __keyops_errand.file }}"
  vars:
    __keyops_errand: "{{ lookup('ansible.builtin.vars', '__keyops_item_of_' ~ __keyops_routine) }}"

- name: Continue with the answers
  ansible.builtin.import_tasks: next_step.yml
