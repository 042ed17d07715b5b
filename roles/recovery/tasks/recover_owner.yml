# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Restores one of several open requests. One that still lacks its approvals must not hold up the others.
- name: Forget the results of an earlier use of this role
  ansible.builtin.set_fact:
    __keyops_owner_failures: []
  when: __keyops_open_request_id == __keyops_known.open_request_ids | first

- name: Restore the keys of one owner
  block:
    - name: Restore the keys
      ansible.builtin.include_tasks: recover.yml
  rescue:
    - name: Note the failure
      ansible.builtin.set_fact:
        __keyops_owner_failures: "{{ __keyops_owner_failures + [__keyops_owner_failure] }}"
      vars:
        __keyops_owner_failure:
          msg: "{{ ansible_failed_result.msg }}"
          error_class: "{{ ansible_failed_result.error_class | default('') }}"
          remedies: "{{ ansible_failed_result.remedies | default([]) }}"
  always:
    - name: Keep the result for the summary
      ansible.builtin.set_fact:
        __keyops_recoveries_by_owner: "{{ __keyops_recoveries_by_owner + [__keyops_recovery | default({})] }}"
        __keyops_recovery: {}
