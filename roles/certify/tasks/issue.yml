# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The user's tasks run once for each certificate, so that a failure affects only its key. Other issuers run once for all.
- name: Ask the issuer
  ansible.builtin.include_tasks: ask_{{ __keyops_current_issuer.kind }}.yml
  loop: "{{ (__keyops_uncertified | map('last') | list)[: none if __keyops_current_issuer.kind == 'tasks' else 1] }}"
  loop_control:
    loop_var: __keyops_waiting_row
    label: "{{ __keyops_waiting_row.certificate }}"

- name: Install the certificates
  when: __keyops_obtained | length > 0
  block:
    - name: Validate and install the certificates
      keyops.lifecycle.provisioned_keys:
        certify: "{{ __keyops_obtained }}"
        archive: "{{ __keyops_obtained_archives }}"
        other_keys: "{{ __keyops_keys | keyops.lifecycle.key_locations if __keyops_obtained_archives else [] }}"
        key_owner: "{{ keyops_key_owner | default(inventory_hostname) }}"
        recovery_groups: "{{ keyops_recovery_groups if __keyops_recorded_keys is defined else omit }}"
        minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
        on_refusal: "{{ keyops_on_refusal | default(omit) }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_installed
      failed_when: false  # waiting.yml fails after the other issuers

    - name: Note which keys were certified, and which have failed
      ansible.builtin.set_fact:
        __keyops_certified: >-
          {{ __keyops_certified | default([]) + __keyops_installed_rows | selectattr('changed') | map(attribute='key') | list }}
        __keyops_certify_class: "{{ __keyops_certify_class or __keyops_installed.error_class | default('') }}"
        __keyops_certify_problems: "{{ __keyops_certify_problems | combine(__keyops_task_problems, __keyops_row_problems) }}"
      vars:
        __keyops_installed_rows: "{{ __keyops_installed.certified.results | default([]) }}"
        __keyops_failed_rows: "{{ __keyops_installed_rows | selectattr('error') | list }}"
        __keyops_row_problems: "{{ dict(__keyops_failed_rows | map(attribute='key') | zip(__keyops_failed_rows | map(attribute='error.message'))) }}"
        # Without rows, the task has failed for all keys. With rows, only the update of the archive records can have.
        __keyops_task_failure: "{{ (__keyops_installed.archived if __keyops_installed_rows else __keyops_installed).msg | default('') }}"
        __keyops_unfinished_items: "{{ __keyops_obtained_archives if __keyops_installed_rows else __keyops_obtained }}"
        __keyops_task_problems: >-
          {{ dict.fromkeys(__keyops_unfinished_items | map(attribute='key'), __keyops_task_failure) if __keyops_task_failure else {} }}

- name: Withdraw the ACME challenges
  ansible.builtin.include_tasks: withdraw_challenges.yml
  when: __keyops_current_issuer.kind == 'acme' and __keyops_challenges | length > 0
