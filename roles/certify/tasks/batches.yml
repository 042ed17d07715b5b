# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Set __keyops_replies for the CSRs in __keyops_at_cas. One host asks each CA; with run_once, its failure would fail all hosts.
- name: Ask the CAs
  block:
    - name: Submit the CSRs of all hosts
      ansible.builtin.include_tasks: submit_batch.yml
      loop: "{{ ansible_play_batch | keyops.lifecycle.ca_batches(hostvars, inventory_hostname) }}"
      loop_control:
        loop_var: __keyops_batch
        label: "{{ __keyops_batch.requests | length }} CSRs"
      when: __keyops_batch.requests | length > 0
      register: __keyops_batches  # its items name the hosts that have asked
      vars:
        __keyops_ca: >-
          {{ (keyops_certify_keys | keyops.lifecycle.key_options('key_certificate', keyops_issuer)
              | selectattr('certificate', 'eq', __keyops_batch.certificate) | first).issuer.authority }}
  always:
    # A leader that has failed may be rescued. If it kept its CSRs, later batches would choose it again.
    - name: Collect this host's replies
      ansible.builtin.set_fact:
        __keyops_replies: >-
          {{ ansible_play_batch | keyops.lifecycle.ca_batches(
               hostvars, inventory_hostname, rows=__keyops_at_cas, submitted=__keyops_batches.results | default([]) | map(attribute='__keyops_batch') | list) }}
        __keyops_at_cas: []
