# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the first step
  ansible.builtin.import_tasks: apply_step.yml
  # As in the role rotate, a host without keys is checked too if the vault may know keys that the inventory lacks.
  when: >-
    (query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
     and (keyops_rotate_key_ids not in [[], none] or keyops_rotate_only not in [[], none] or lookup('keyops.lifecycle._can_check_host')))
    or __keyops_keys != [] or __keyops_disks != [] or keyops_tokens != [] or query('keyops.lifecycle._unreadable_lists') != []
    or (__keyops_called_by_user is defined and lookup('keyops.lifecycle._can_check_host', warns=false))

- name: Run the errands until the host is finished
  ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
  vars:
    __keyops_routine: apply
    __keyops_items: "{{ __keyops_keys }}"
