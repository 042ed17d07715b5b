# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The one loop of all roles: run the errands that a routine has sent, let it take its next step, and repeat while it waits.
# The caller sets __keyops_routine, and __keyops_items: the list whose items' issuers the errands may need.
# It sets both on a block or an import. As parameters of an include, they would override those of a role in the user's tasks.
- name: Run the errands
  ansible.builtin.include_tasks: "{{ __keyops_errand.file }}"
  loop: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).includes }}"
  loop_control:
    loop_var: "__keyops_item_of_{{ __keyops_routine }}"  # a role in the user's tasks has a loop within this one
    label: "{{ __keyops_errand.file }}"
  vars:
    __keyops_errand: "{{ lookup('ansible.builtin.vars', '__keyops_item_of_' ~ __keyops_routine) }}"

- name: Take the next step
  ansible.builtin.import_tasks: "{{ role_path }}/tasks/{{ __keyops_routine }}_step.yml"

- name: Repeat while the host waits
  ansible.builtin.include_tasks: errand_loop.yml
  when: lookup('keyops.lifecycle._has_posted', __keyops_routine)
