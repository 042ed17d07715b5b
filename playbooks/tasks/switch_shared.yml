# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Switch the keys on shared HSMs that the batches have prepared. As in batch.yml, a failure is only recorded.
- name: Find out whether a service has ended the batches
  ansible.builtin.set_fact:
    __keyops_were_stopped: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('__keyops_service_down', 'defined') | selectattr('__keyops_service_down')
         | list | length > 0 }}
  run_once: true

- name: Switch, and defer a failure
  when: not (__keyops_were_stopped | bool)
  block:
    - name: Run the remaining passes of the role
      ansible.builtin.include_role:
        name: keyops.lifecycle.{{ __keyops_role }}
        tasks_from: shared.yml
      vars:
        __keyops_in_batches: true
        __keyops_switches_shared_keys: true
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_failure.yml
