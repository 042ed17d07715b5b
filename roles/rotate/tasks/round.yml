# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# One round: do what rotated_keys has asked for, and pass it the results. It evaluates every failure here.
- name: Obtain the certificates that require further tasks
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
    tasks_from: waiting.yml
  vars:
    __keyops_waiting_rows: "{{ keyops_rotation.progress.requests.waiting }}"
    # Without an issuer, the tasks that certify successors also renew certificates.
    keyops_certify_keys: >-
      {{ __keyops_keys | keyops.lifecycle.waiting_keys(
           __keyops_waiting_rows, keyops_issuer or ({'tasks': keyops_rotation_certify} if keyops_rotation_certify is defined else {})) }}
    __keyops_updates_records: true
    __keyops_recorded_keys: >-
      {{ __keyops_keys | keyops.lifecycle.waiting_keys(__keyops_waiting_rows | map('combine', {'renew': false, 'replaces': none}) | list)
         | keyops.lifecycle.key_options('key_archive') if keyops_recovery_groups else [] }}
    __keyops_defers_failure: true
  when: __keyops_requests.waiting | length > 0

- name: Run your tasks, and update the services
  ansible.builtin.include_tasks: own_tasks.yml
  when: (__keyops_requests.resumes and __keyops_requests.uncertified | length > 0) or __keyops_requests.served | length > 0

- name: Continue
  ansible.builtin.include_tasks: resume.yml
  when: __keyops_requests.resumes
