# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Show whether every archived key can be recovered today (docs/reference/status-and-audit.md). No host is contacted:
#   ansible-playbook -i inventory keyops.lifecycle.status
#   ansible-playbook -i inventory keyops.lifecycle.status -e keyops_find=alice@example.com
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_result_of: status
    __keyops_runs_on: controller

- name: Show the status of the archive
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml]
  tasks:
    - name: Report, and save the result even after a failure
      block:
        - name: Read the inventory
          ansible.builtin.import_tasks: tasks/sample_hosts.yml

        - name: Compare the vault with the current agents
          keyops.lifecycle.archive_status:
            vault: "{{ lookup('keyops.lifecycle.vault', 'auditor', hosts=__keyops_samples.vault) }}"
            recovery_groups: "{{ __keyops_all_groups }}"
            find: "{{ keyops_find | default(omit) }}"
            dest: "{{ keyops_status_file | default(omit) }}"
            accepted: "{{ keyops_audit_accepted | default([]) }}"
          register: __keyops_status

        - name: Show the status
          keyops.lifecycle._report:
            msg: "{{ __keyops_status.lines }}"

        - name: Warn of mistakes in the inventory
          keyops.lifecycle.inventory_check:
          when: not (keyops_strict | default(false) | bool)

        - name: Fail if a key is not recoverable, or a volume has lost its protection
          ansible.builtin.fail:
            msg: >-
              {{ __keyops_status.status.stale
                 or (__keyops_status.not_recoverable ~ ' archived key(s) cannot be recovered today.' if __keyops_status.not_recoverable
                     else __keyops_status.unprotected_volumes ~ ' volume(s) have no working disk key.')
                    ~ ' The status above says why, and what to do next.' }}
          when: __keyops_status.not_recoverable > 0 or __keyops_status.unprotected_volumes > 0 or __keyops_status.status.stale is not none

        - name: Fail for a finding that is not accepted
          ansible.builtin.fail:
            msg: >-
              {{ __keyops_status.findings | length }} finding(s) need attention, such as {{ __keyops_status.findings[0].text }}.
              The status above says what to do next.
          when: __keyops_status.findings | length > 0
      always:
        - name: Save the job's result
          keyops.lifecycle._finish_run:
            result_of: status
          run_once: true
