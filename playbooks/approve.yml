# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Approve a recovery request, on the agent's own machine:
#   ansible-playbook keyops.lifecycle.approve -e keyops_agent=anna -e keyops_request_id=... -e keyops_expected_owner=... -e @vault.yml
# vault.yml sets keyops_vault. An agent without access to the vault passes -e keyops_request_file=/path/to/NAME.request instead,
# and sends back NAME.approval, which is written to the same directory.
# The keys default to those that the playbook enrol generated. keyops_agent_encryption_key, keyops_agent_signing_key and, for keys
# archived from tokens, keyops_agent_wrapping_key override them; keys on a smart card are pkcs11: URIs.
# keyops_agent_allow_file: true allows keys from tokens to be recovered into files, or through a host's memory.
# The agent confirms by typing the first eight characters of the request ID, so nothing is released without a terminal.
# keyops_approve_without_asking: true is for tests.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Approve a recovery request
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml, vars/agent_keys.yml]
  vars_prompt:
    - name: keyops_agent_passphrase
      prompt: Passphrase of your keys, or PIN of your card
      private: true
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - query('ansible.builtin.varnames', '^keyops_vault$') | length > 0 or keyops_request_file | default('') != ''
          - keyops_request_id is defined
          - keyops_expected_owner is defined
          - keyops_agent is defined
        fail_msg: >-
          Set keyops_request_id and keyops_expected_owner (as the requester told you), keyops_agent (your name in the
          recovery group), and keyops_vault or keyops_request_file.
        quiet: true

    - name: Verify and preview the recovery request
      keyops.lifecycle.recovery_approval: &approval
        vault: >-
          {{ {'backend': 'request_file', 'path': keyops_request_file | keyops.lifecycle.controller_path} if keyops_request_file | default('') != ''
             else lookup('keyops.lifecycle.vault', 'agent') }}
        request_id: "{{ keyops_request_id }}"
        expected_owner: "{{ keyops_expected_owner }}"
        agent: "{{ keyops_agent }}"
        encryption_key: "{{ __keyops_own_encryption_key }}"
        encryption_key_passphrase: "{{ __keyops_encryption_passphrase }}"
        encryption_key_pin: "{{ __keyops_encryption_pin }}"
        signing_key: "{{ __keyops_own_signing_key }}"
        signing_key_passphrase: "{{ __keyops_signing_passphrase }}"
        signing_key_pin: "{{ __keyops_signing_pin }}"
        wrapping_key: "{{ __keyops_wrapping or omit }}"
        wrapping_key_passphrase: "{{ __keyops_wrapping_passphrase }}"
        wrapping_key_pin: "{{ __keyops_wrapping_pin }}"
        post_quantum_key: "{{ __keyops_own_post_quantum_key | default(omit, true) }}"
        post_quantum_key_passphrase: "{{ __keyops_in_file }}"
        allow_file: "{{ keyops_agent_allow_file | default(false) }}"
      check_mode: true
      register: __keyops_preview
      changed_when: false
      when: not (keyops_approve_without_asking | default(false) | bool)  # only the confirmation prompt needs this

    - name: Ask whether to approve
      ansible.builtin.pause:
        prompt: |
          The recovery request is valid. It asks for {{ __keyops_preview.results | length }} key(s):
          {% for row in __keyops_preview.results %}
            {{ row.key_id }} ({{ row.usages | join(', ') if row.groups else 'NOT among those you can release' }})
          {% for from in row.places %}
              archived from {{ from.host }}:{{ from.place }}
          {% endfor %}
          {% if row.target %}
              goes to {{ row.target }}
          {% endif %}
          {% endfor %}
          {% for volume in __keyops_preview.volumes %}
            UNLOCKS:   {{ volume }}
          {% endfor %}
            of owner:  {{ __keyops_preview.key_owner }}
            to host:   {{ __keyops_preview.host }}
            because:   {{ __keyops_preview.reason }}
            asked by:  {{ __keyops_preview.requester.subject | truncate(300) }}
                       (key ID {{ __keyops_preview.requester.key_id }})
          Type the first 8 characters of the request ID to release your shares, anything else to refuse
      register: __keyops_answer
      when: not (keyops_approve_without_asking | default(false) | bool)

    - name: Check the agent's confirmation
      ansible.builtin.assert:
        that: __keyops_answer.user_input | default('') | trim | lower == __keyops_preview.request_id[:8]
        fail_msg: >-
          Nothing was released: the first 8 characters of the request ID were not typed. To approve, run the playbook in a terminal and type them.
        quiet: true
      when: not (keyops_approve_without_asking | default(false) | bool)

    - name: Release the shares
      keyops.lifecycle.recovery_approval: *approval
      register: __keyops_approval

    - name: Show what was approved
      ansible.builtin.debug:
        msg: >-
          {{ keyops_agent }} {{ 'would approve' if ansible_check_mode else 'approved' }}
          {{ __keyops_approval.results | rejectattr('groups', 'equalto', []) | length }} key(s) of {{ __keyops_approval.key_owner }}
          for {{ __keyops_approval.host }}: {{ __keyops_approval.reason }}{{ '. Send back ' ~ __keyops_answer_file if __keyops_answer_file else '' }}
      vars:
        __keyops_answer_file: >-
          {{ keyops_request_file | regex_replace('[.]request$', '.approval') if keyops_request_file | default('') != '' and not ansible_check_mode else '' }}

    - name: Summarize by key
      keyops.lifecycle._finish_run:
        steps: [approve]
      run_once: true

    - name: Fail if one of this agent's shares was not released
      ansible.builtin.fail:
        msg: >-
          {{ __keyops_approval.unreleased | join('; ') }}. The approvals of the other keys are valid. Correct this and run
          again, or tell the requester to ask another agent.
      when: __keyops_approval.unreleased | length > 0

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
