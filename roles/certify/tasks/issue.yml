# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The user's tasks run once for each certificate, so that a failure affects only its key. ACME runs once for all.
- name: Ask the issuer
  ansible.builtin.include_tasks: ask_{{ __keyops_current_issuer.kind }}.yml
  loop: "{{ (__keyops_uncertified | map('last') | list)[: none if __keyops_current_issuer.kind == 'tasks' else 1] }}"
  loop_control:
    loop_var: __keyops_waiting_row
    label: "{{ __keyops_waiting_row.certificate }}"

- name: Note which certificates the issuer has returned
  ansible.builtin.set_fact:
    __keyops_replies: >-
      {{ [] | keyops.lifecycle.waiting_keys(__keyops_asked_rows, failed_keys=__keyops_certify_problems | list) if __keyops_current_issuer.kind == 'tasks'
         else [] | keyops.lifecycle.waiting_keys(__keyops_asked_rows, orders=__keyops_issued.results | default([])) }}
  vars:
    __keyops_asked_rows: "{{ __keyops_uncertified | map('last') | list }}"

- name: Install the certificates
  ansible.builtin.import_tasks: install.yml

- name: Withdraw the ACME challenges
  ansible.builtin.include_tasks: withdraw_challenges.yml
  when: __keyops_current_issuer.kind == 'acme' and __keyops_challenges | length > 0
