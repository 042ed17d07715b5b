# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Even a skipped task costs time and a line of output per host, so the tasks that only some hosts need are included.
- name: Take the first step
  ansible.builtin.import_tasks: provision_step.yml
  # The modules refuse a value that is not a list.
  when: __keyops_keys != [] or __keyops_disks != [] or keyops_tokens != [] or query('keyops.lifecycle._unreadable_lists') != []

- name: Continue where errands or problems remain
  ansible.builtin.include_tasks: provision_rest.yml
  when: keyops_provisioned.waits is defined or keyops_provisioned.fails_later is defined
