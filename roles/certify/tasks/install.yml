# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Takes __keyops_replies: the key, the certificate's path and the issuer's reply for each CSR. Only a usable one has is_issued.
# Every use of a variable evaluates it again. The keys may have secrets, so they cannot be a fact; each option names them only once.
- name: Validate and install the certificates
  keyops.lifecycle.provisioned_keys:
    certify: >-
      {{ keyops_certify_keys | keyops.lifecycle.by_issuer(keyops_issuer, true, replies=__keyops_replies) | map(attribute='certificates') | flatten }}
    archive: "{{ __keyops_obtained_archives }}"
    other_keys: "{{ __keyops_keys | keyops.lifecycle.key_locations if __keyops_updates_records | default(false) else [] }}"
    key_owner: "{{ keyops_key_owner | default(inventory_hostname) }}"
    recovery_groups: "{{ keyops_recovery_groups if __keyops_updates_records | default(false) else omit }}"
    minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
    on_refusal: "{{ keyops_on_refusal | default(omit) }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_installed
  failed_when: false  # other_issuers.yml fails at its end
  when: __keyops_obtained | length > 0

- name: Note which keys were certified, and which have failed
  ansible.builtin.set_fact:
    __keyops_certified: >-
      {{ __keyops_certified | default([]) + __keyops_installed.certified.results | default([]) | selectattr('changed') | map(attribute='key') | list }}
    __keyops_certify_class: >-
      {{ __keyops_certify_class
         or __keyops_replies | map(attribute='reply.error_class', default='') | select | first | default('')
         or __keyops_installed.error_class | default('') }}
    # The lookup is evaluated only if something has failed.
    __keyops_certify_problems: >-
      {{ __keyops_certify_problems if __keyops_installed.msg is undefined and __keyops_obtained | length == __keyops_replies | length
         else lookup('ansible.builtin.vars', '__keyops_all_problems') }}
  vars:
    __keyops_all_problems: "{{ __keyops_certify_problems | combine(__keyops_refusals, __keyops_task_problems, __keyops_row_problems) }}"
    __keyops_refusals: >-
      {{ dict(__keyops_replies | map(attribute='key') | zip(__keyops_replies | map(attribute='reply.error', default='')) | selectattr('1')) }}
    __keyops_installed_rows: "{{ __keyops_installed.certified.results | default([]) }}"
    __keyops_failed_rows: "{{ __keyops_installed_rows | selectattr('error') | list }}"
    __keyops_row_problems: "{{ dict(__keyops_failed_rows | map(attribute='key') | zip(__keyops_failed_rows | map(attribute='error.message'))) }}"
    # Without rows, the task has failed for all keys. With rows, only the update of the archive records can have.
    __keyops_task_failure: "{{ (__keyops_installed.archived if __keyops_installed_rows else __keyops_installed).msg | default('') }}"
    __keyops_unfinished_items: "{{ __keyops_obtained_archives if __keyops_installed_rows else __keyops_obtained }}"
    __keyops_task_problems: >-
      {{ dict.fromkeys(__keyops_unfinished_items | map(attribute='key'), __keyops_task_failure) if __keyops_task_failure else {} }}
