# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Require a recovery request
  ansible.builtin.assert:
    that: keyops_request is defined
    fail_msg: >-
      {{ inventory_hostname }} has not requested a key in this run. Run the role keyops.lifecycle.recovery first.
    quiet: true

- name: Reject a vault that this role did not create
  ansible.builtin.include_tasks: recognise.yml

- name: Approve each request as both agents
  keyops.lifecycle.recovery_approval:
    vault: "{{ __keyops_testing_vault }}"
    request_id: "{{ item.0.request_id }}"
    expected_owner: "{{ item.0.key_owner | default(keyops_key_owner | default(inventory_hostname)) }}"
    agent: "{{ item.1 }}"
    encryption_key: "{{ keyops_testing_dir }}/{{ item.1 }}-encryption.key"
    signing_key: "{{ keyops_testing_dir }}/{{ item.1 }}-signing.key"
    wrapping_key: "{{ keyops_testing_dir }}/{{ item.1 }}-wrapping.key"
    allow_file: true
  loop: "{{ __keyops_requests_by_owner | default([keyops_request], true) | product(['agent-1', 'agent-2']) | list }}"
  loop_control:
    label: "{{ item.1 }}"
  delegate_to: localhost
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  when: not ansible_check_mode  # there is no request
