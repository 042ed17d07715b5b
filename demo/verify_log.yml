# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Verify the event log against the heads in the hosts' receipts
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  tasks:
    - name: Find the receipts of all hosts
      ansible.builtin.find:
        paths: "{{ demo_folder }}/hosts"
        patterns: ^[0-9a-f]{64}\.json$
        use_regex: true
        recurse: true
      register: found
      failed_when: found.files | length == 0

    - name: Read and verify the log
      keyops.lifecycle.lifecycle_log_info:
        vault:
          path: "{{ demo_folder }}/vault/vault.db"
        expected_heads: "{{ heads }}"
        fail_on_problems: true
      vars:
        heads: >-
          {%- set heads = [] -%}
          {%- for receipt in found.files -%}
          {%- set receipt = lookup('ansible.builtin.file', receipt.path) | from_json -%}
          {%- set _ = heads.append({'number': receipt.log_number, 'digest': receipt.log_digest}) -%}
          {%- endfor -%}
          {{ heads }}
      register: log

    - name: Show the events
      ansible.builtin.debug:
        msg: >-
          {{ log.events | map(attribute='action') | zip(log.events | map(attribute='outcome'))
             | map('join', ': ') | list }}
