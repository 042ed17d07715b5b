# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Even a skipped task costs time and a line of output per host, so tasks that only some hosts need are in rest.yml.
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true
  vars:  # no host is contacted, so the run need not have the first host's password
    ansible_become: false
    ansible_become_password: ""

- name: Archive
  block:
    - name: Process the keys
      ansible.builtin.import_tasks: archive.yml
      when: not (__keyops_delivers | bool)
  always:
    - name: Run the steps that require further tasks
      ansible.builtin.include_tasks: rest.yml
      # The task for disks also replaces the result of an earlier use of the role, which the summary would repeat.
      when: >-
        __keyops_delivers | bool or __keyops_archived is failed or __keyops_archived.error_class is defined
        or __keyops_disks != [] or __keyops_archived_disks is defined or query('keyops.lifecycle._unreadable_lists') != []

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
  vars:  # no host is contacted, so the run need not have the first host's password
    ansible_become: false
    ansible_become_password: ""
