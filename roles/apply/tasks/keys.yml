# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the first step
  ansible.builtin.import_tasks: step.yml
  # As in the role rotate, a host without keys is checked too if the vault may know keys that the inventory lacks.
  when: >-
    (query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
     and (keyops_rotate_key_ids not in [[], none] or keyops_rotate_only not in [[], none] or lookup('keyops.lifecycle._can_check_host')))
    or __keyops_keys != [] or __keyops_disks != [] or keyops_tokens != [] or query('keyops.lifecycle._unreadable_lists') != []

# Even a skipped task costs a worker. An idle host therefore takes only the last of these two, if it can.
- name: Ask the CAs on hosts
  ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/ask_cas.yml
  vars:
    __keyops_routine: apply
    __keyops_items: "{{ __keyops_keys }}"
  run_once: "{{ lookup('keyops.lifecycle._asks_for_all', 'apply') }}"
  when: keyops_provisioned.waits is defined

- name: Continue on the hosts that have more to do
  ansible.builtin.include_tasks: apply_work.yml
  when: >-
    (keyops_provisioned.waits is defined and lookup('keyops.lifecycle._errands', 'apply').continues)
    or keyops_provisioned.fails_later is defined
