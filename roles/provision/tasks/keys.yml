# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the first step
  ansible.builtin.import_tasks: provision_step.yml
  # The modules refuse a value that is not a list.
  when: >-
    __keyops_keys != [] or __keyops_disks != [] or keyops_tokens != [] or query('keyops.lifecycle._unreadable_lists') != []
    or (__keyops_called_by_user is defined and lookup('keyops.lifecycle._can_check_host', warns=false))

- name: Run the errands until the host is finished
  ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
  vars:
    __keyops_routine: provision
    __keyops_items: "{{ __keyops_keys }}"
