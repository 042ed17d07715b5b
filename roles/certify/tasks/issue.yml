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
    # The user's tasks leave their reply in a file.
    __keyops_replies: >-
      {%- set replies = [] -%}
      {%- set has_tasks = __keyops_current_issuer.kind == 'tasks' -%}
      {%- set results = [] if has_tasks else __keyops_issued.results | default([]) -%}
      {%- for row, reply in __keyops_uncertified | map('last') | zip_longest(results, fillvalue={})
          if reply.get('issued') or (has_tasks and row.key not in __keyops_certify_problems) -%}
      {%- set dummy = replies.append({'key': row.key, 'certificate': row.certificate, 'reply': reply, 'is_issued': true}) -%}
      {%- endfor -%}
      {{ replies }}

- name: Install the certificates
  ansible.builtin.import_tasks: install.yml

- name: Withdraw the ACME challenges
  ansible.builtin.include_tasks: withdraw_challenges.yml
  when: __keyops_current_issuer.kind == 'acme' and __keyops_challenges | length > 0
