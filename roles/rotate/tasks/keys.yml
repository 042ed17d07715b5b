# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the first step
  ansible.builtin.import_tasks: rotate_step.yml
  # The vault may know keys that the inventory lacks. That test comes first, because it evaluates no key.
  # The task only warns of those keys, unless the run asks for particular keys.
  when: >-
    (query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
     and (__keyops_stolen is defined or keyops_rotate_key_ids not in [[], none] or keyops_rotate_only not in [[], none]
          or lookup('keyops.lifecycle._can_check_host')))
    or __keyops_keys != [] or __keyops_disks != [] or query('keyops.lifecycle._unreadable_lists') != []

# Even a skipped task costs a worker. An idle host therefore takes only the last of these two, if it can.
# It still waits for its CA's CRL, which shows whether that CA has changed.
- name: Ask the CAs on hosts
  ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/ask_cas.yml
  vars:
    __keyops_routine: rotate
    __keyops_items: "{{ __keyops_keys }}"
  run_once: "{{ lookup('keyops.lifecycle._asks_for_all', 'rotate') }}"
  when: keyops_rotation.waits is defined

- name: Continue on the hosts that have more to do
  ansible.builtin.include_tasks: rotate_work.yml
  when: >-
    (keyops_rotation.waits is defined and lookup('keyops.lifecycle._errands', 'rotate').continues)
    or keyops_rotation.has_trust_files is defined or keyops_rotation.fails_later is defined
    or (keyops_exports | length > 0 and keyops_rotation.switched | default([]) != [])
