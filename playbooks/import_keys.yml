# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Archive the encryption keys in a directory of PKCS#12 files (docs/how-to/move-in.md). Try it with --check first:
#   ansible-playbook -i inventory keyops.lifecycle.import_keys -e keyops_host=office1 \
#     -e keyops_import_dir=/srv/old-archive -e keyops_import_list=/root/passwords.csv
- name: Require a known host in keyops_host
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: host

- name: Import keys
  hosts: "{{ keyops_host | default('localhost') | keyops.lifecycle._host_pattern }}"
  gather_facts: false
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Require the directory, the list, the vault and the recovery groups
      ansible.builtin.assert:
        that: __keyops_missing | length == 0
        fail_msg: "Set {{ __keyops_missing | join(', ') }} (docs/how-to/move-in.md)."
        quiet: true
      vars:
        __keyops_missing: >-
          {{ ['keyops_import_dir', 'keyops_import_list', 'keyops_vault', 'keyops_recovery_groups']
             | reject('in', query('ansible.builtin.varnames', '^keyops_')) | list }}

    - name: Import
      keyops.lifecycle.key_import:
        path: "{{ keyops_import_dir }}"
        list: "{{ keyops_import_list }}"
        encoding: "{{ keyops_import_encoding | default(omit, true) }}"
        report: >-
          {{ keyops_import_report | default('keyops-import-' ~ inventory_hostname ~ '.csv', true) }}
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
        vouched_certificates: "{{ keyops_vouched_certificates | default(omit) }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver') }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_imported
      failed_when: __keyops_imported is failed and __keyops_imported.error_class | default('') != 'ImportIncomplete'

    - name: Summarize
      keyops.lifecycle._report:
        msg: "{{ __keyops_imported.lines }}"

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)

    - name: Fail if the import is incomplete
      keyops.lifecycle._fail:
        failures: "{{ [__keyops_imported] }}"
      when: __keyops_imported.error_class is defined
