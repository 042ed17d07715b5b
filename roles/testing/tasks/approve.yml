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

- name: Approve as both agents
  keyops.lifecycle.recovery_approval:
    vault: "{{ __keyops_testing_vault }}"
    request_id: "{{ keyops_request.request_id }}"
    expected_owner: "{{ keyops_request.key_owner | default(keyops_key_owner | default(inventory_hostname)) }}"
    agent: "{{ item }}"
    encryption_key: "{{ keyops_testing_dir }}/{{ item }}-encryption.key"
    signing_key: "{{ keyops_testing_dir }}/{{ item }}-signing.key"
    wrapping_key: "{{ keyops_testing_dir }}/{{ item }}-wrapping.key"
    allow_file: true
  loop: [agent-1, agent-2]
  delegate_to: localhost
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  when: not ansible_check_mode  # there is no request
