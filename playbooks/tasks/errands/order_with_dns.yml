# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# DNS-01 for one host and one ACME server. A later errand withdraws the challenges.
- name: Read the errand
  ansible.builtin.set_fact:
    __keyops_tasks: &errand "{{ lookup('keyops.lifecycle._errands', __keyops_routine).own[__keyops_errand.index] }}"

- name: Ask the ACME server, and continue with the other keys if that fails
  block:
    - name: Order the certificates
      keyops.lifecycle._run_errand: &options
        routine: "{{ __keyops_routine }}"
        number: "{{ __keyops_tasks.number }}"
        issuer: "{{ __keyops_items[__keyops_tasks.position].issuer | default(keyops_issuer, true) }}"

    - name: Read the challenges
      ansible.builtin.set_fact:  # a fact, so that it stays the same within a role that the user's tasks include
        __keyops_tasks: *errand

    - name: Publish the challenges with your tasks
      ansible.builtin.include_tasks: "{{ __keyops_tasks.path | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_dns_challenge:
          state: present
          records: "{{ __keyops_tasks.reply.records }}"
      when: __keyops_tasks.reply is not none and __keyops_tasks.reply.records != []

    - name: Complete the challenges, and fetch the certificates
      keyops.lifecycle._run_errand: *options
      when: __keyops_tasks.reply is not none
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_errand_failure.yml
