# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For the issuers that key_certificate cannot call itself. Takes __keyops_waiting_rows, its return value. With __keyops_updates_records,
# it also takes __keyops_recorded_keys, the items of key_archive whose records get the new certificates. Serves all keys that it can,
# and then fails once. __keyops_certify_problems has the cause for each key that has failed.
- name: Note which CSRs wait for a CA
  ansible.builtin.set_fact:
    __keyops_at_cas: "{{ __keyops_waiting_rows | selectattr('batch') | list }}"
    __keyops_batch_replies: {}
    # provision includes this file once for each level of CAs. The first clears the problems of an earlier run of the role.
    __keyops_certify_problems: "{{ __keyops_certify_problems if __keyops_ca_round | default(0) else {} }}"
    __keyops_certify_class: "{{ __keyops_certify_class if __keyops_ca_round | default(0) else '' }}"  # of the first module that has failed

- name: Submit the CSRs of all hosts in one batch per CA
  ansible.builtin.import_tasks: batches.yml

- name: Install the CAs' certificates
  ansible.builtin.import_tasks: install.yml

- name: Ask the other issuers, and fail for the keys that have a problem
  ansible.builtin.include_tasks: other_issuers.yml
  when: __keyops_certify_problems | length > 0 or __keyops_waiting_rows | rejectattr('batch') | length > 0
