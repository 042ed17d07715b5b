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
    - name: Continue from the result of apply
      ansible.builtin.set_fact:
        keyops_rotation: "{{ keyops_provisioned }}"
      when: __keyops_role == 'apply'

    - name: Run the remaining passes of the role
      ansible.builtin.include_role:
        name: keyops.lifecycle.rotate
        tasks_from: shared.yml
        rolespec_validate: false
      vars:
        __keyops_in_batches: true

    - name: Fail for the keys that have a problem
      keyops.lifecycle._fail:
        failures: "{{ [keyops_rotation] }}"
      when: keyops_rotation.error_class is defined
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_failure.yml
  always:
    - name: Add the switch to the result of apply
      ansible.builtin.set_fact:
        keyops_provisioned: "{{ keyops_provisioned | combine(keyops_rotation) }}"
      when: __keyops_role == 'apply'
