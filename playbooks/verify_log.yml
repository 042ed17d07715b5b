# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Verify the event log of the vault, on the controller: ansible-playbook -i inventory keyops.lifecycle.verify_log
# keyops_expected_heads lists heads that were seen before; the role schedule passes the head from its last run.
# keyops_known_log_problems lists the marks of problems that have been investigated (lifecycle_log_info).
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Verify the event log
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml]
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Verify the log
      keyops.lifecycle.lifecycle_log_info:
        vault: "{{ lookup('keyops.lifecycle.vault', 'auditor', hosts=groups['all']) }}"
        expected_heads: "{{ keyops_expected_heads | default([]) }}"
        signing_certificates: "{{ keyops_log_signing_certificates | default([]) }}"
        known_problems: "{{ keyops_known_log_problems | default([], true) }}"
        since: 999999999999  # all events are checked, and none is returned
        fail_on_problems: true
      register: __keyops_log

    - name: Save the head as a job artifact (docs/reference/schedule.md)
      ansible.builtin.set_stats:
        data:
          keyops_log_head: "{{ __keyops_log.head }}"

    - name: Summarize the verification
      keyops.lifecycle._report:
        msg:
          - "The log verifies. Its head is event {{ __keyops_log.head.number }}, {{ __keyops_log.head.digest }}."
          - >-
            Expected heads: {{ keyops_expected_heads | default([]) | length }}.
            Known problems accepted: {{ __keyops_log.problems | length }}.
            Signatures: {{ 'verified' if keyops_log_signing_certificates | default([]) else 'not checked (keyops_log_signing_certificates)' }}.
          - "{{ ('The head was appended to ' ~ __keyops_log.id_file) if __keyops_log.id_file is defined else 'No file was written.' }}"

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
