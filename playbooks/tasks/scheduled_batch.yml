# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Run the role __keyops_role on one batch of a scheduled job. As in batch.yml, a failure is only recorded, and after_scheduled_batches.yml fails the host.
# Unlike there, a batch has all hosts of a shared key, and only the job's time limit stops the later batches.
- name: Refuse mistakes in the inventory
  keyops.lifecycle._refuse_mistakes:
    strict: "{{ keyops_strict | default(false) }}"
  run_once: true
  when: ansible_play_hosts[0] in ansible_play_batch

- name: Run the role, and defer a failure
  vars:
    __keyops_in_batches: true
  block:
    - name: Run the role
      ansible.builtin.import_tasks: run_{{ __keyops_role }}.yml
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_failure.yml

- name: Check the time that is left
  keyops.lifecycle._end_batch:
  register: __keyops_batch_end
  run_once: true

- name: Go on after the deferred failures
  ansible.builtin.import_tasks: clear_rescued_errors.yml
  vars:
    __keyops_failure_fact: __keyops_host_failure

- name: Leave the remaining batches to the next run
  ansible.builtin.meta: end_play
  when: __keyops_batch_end.is_too_late | default(false)
