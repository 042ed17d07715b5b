# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Set __keyops_signed to the CA's reply for each CSR. With run_once, a failure of the first host would fail all hosts.
- name: Note which CSRs wait for a CA
  ansible.builtin.set_fact:
    __keyops_at_cas: "{{ __keyops_waiting_rows | selectattr('batch') | list }}"

- name: Choose one host for each CA
  ansible.builtin.set_fact:
    __keyops_batches: "{{ ansible_play_batch | keyops.lifecycle.ca_batches(hostvars, inventory_hostname) }}"
    __keyops_batch_replies: {}

- name: Submit the CSRs of all hosts
  ansible.builtin.include_tasks: submit_batch.yml
  loop: "{{ __keyops_batches | selectattr('requests') | list }}"
  loop_control:
    loop_var: __keyops_batch
    label: "{{ __keyops_batch.requests | length }} CSRs"
  vars:
    __keyops_ca: >-
      {{ (keyops_certify_keys | keyops.lifecycle.key_options('key_certificate', keyops_issuer)
          | selectattr('certificate', 'eq', __keyops_batch.certificate) | first).issuer.authority }}

- name: Collect this host's replies
  ansible.builtin.set_fact:
    __keyops_signed: >-
      {%- set signed = {} -%}
      {%- for batch in __keyops_batches -%}
      {%- set led = hostvars[batch.leader]['__keyops_batch_replies'] -%}
      {%- for row in __keyops_at_cas if row.request in led -%}
      {%- set dummy = signed.update({row.request: led[row.request]}) -%}
      {%- endfor -%}
      {%- endfor -%}
      {{ signed }}
    __keyops_at_cas: []
