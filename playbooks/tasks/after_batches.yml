# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Report on all batches of keyops_serial, and fail the hosts whose failure batch.yml has deferred.
# Only hosts with keys on shared HSMs are contacted.
- name: Switch the keys on shared HSMs
  ansible.builtin.include_tasks: switch_shared.yml
  when: >-
    (__keyops_role == 'rotate' and keyops_rotation.awaits_hosts | default(false))
    or (__keyops_role == 'apply' and keyops_provisioned.awaits_hosts | default(false))

- name: Summarize by key
  keyops.lifecycle._finish_run:
    steps: ["{{ __keyops_role }}"]
    result_of: "{{ __keyops_role }}"
    is_part: "{{ __keyops_sets_no_result | default(false) }}"
    after_batches: serial
    warns_of_mistakes: true
  register: __keyops_verdict
  run_once: true

- name: Fail the hosts that failed in their batch
  keyops.lifecycle._fail:
    failures: "{{ [dict(__keyops_host_error, msg=__keyops_host_failure)] }}"
  when: __keyops_host_failure | default(none) is not none and not __keyops_service_down | default(false)

# Later plays must not assume that the hosts that were not started have their keys.
- name: End the run if a service did not come back
  keyops.lifecycle._fail:
    failures:
      - error_class: "{{ __keyops_host_error.error_class | default('ServiceError', true) }}"
        remedies: "{{ __keyops_host_error.remedies | default([]) }}"
        msg: "{{ __keyops_host_failure | default('A service did not come back. See the error above.', true) }}"
  any_errors_fatal: true
  when: __keyops_service_down | default(false)

- name: Fail the hosts that did not finish their batch
  keyops.lifecycle._fail:
    failures: "{{ [__keyops_verdict.failures[inventory_hostname] | default(__keyops_unknown_cause)] }}"
  vars:
    __keyops_unknown_cause:
      error_class: HostError
      msg: This host failed or became unreachable. See the error above.
  when: not __keyops_batch_succeeded | default(false)

- name: Reset the outcome for a later playbook
  ansible.builtin.set_fact:
    __keyops_batch_succeeded: false
