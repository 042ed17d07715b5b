# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Approve unfreezing an archived key, on the agent's own machine:
#   ansible-playbook keyops.lifecycle.lift -e keyops_key_id=... -e keyops_freeze_id=... -e 'keyops_reason="..."' -e @agent.yml
# agent.yml has keyops_vault and keyops_agent, and names the keys as for the playbook approve. Before anything is
# signed, the first eight characters of the freeze ID must be typed. keyops_lift_without_asking: true is for tests.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Approve unfreezing a key
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/inventory_dir.yml, vars/agent_keys.yml]
  vars_prompt:
    - name: keyops_agent_passphrase
      prompt: Passphrase of your signing key, or PIN of your card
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
          - query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
          - keyops_key_id is defined
          - keyops_freeze_id is defined
          - keyops_reason is defined
          - keyops_agent is defined
        fail_msg: >-
          Set keyops_key_id and keyops_freeze_id (as you were told them), keyops_reason, keyops_vault and keyops_agent
          (your name in the recovery group).
        quiet: true

    - name: Preview the freezes
      keyops.lifecycle.freeze_lift: &lift
        vault: "{{ lookup('keyops.lifecycle.vault', 'agent') }}"
        key_id: "{{ keyops_key_id }}"
        freeze_id: "{{ keyops_freeze_id }}"
        reason: "{{ keyops_reason }}"
        agent: "{{ keyops_agent }}"
        signing_key: "{{ __keyops_own_signing_key }}"
        signing_key_passphrase: "{{ __keyops_signing_passphrase }}"
        signing_key_pin: "{{ __keyops_signing_pin }}"
      check_mode: true
      register: __keyops_preview
      changed_when: false

    - name: Ask whether to unfreeze
      ansible.builtin.pause:
        prompt: |
          {% set row = __keyops_preview.results[0] %}
          Key {{ row.key_id }} ({{ row.usages | join(', ') }}) of {{ row.key_owners | join(', ') }} is frozen:
          {% for freeze in row.freezes %}
            {{ freeze.created }} {{ freeze.reason | truncate(300) }}
          {% for evidence in freeze.evidence %}
              {{ evidence | truncate(300) }}
          {% endfor %}
          {% endfor %}
          Reason for unfreezing: {{ keyops_reason }}
          Type the first 8 characters of the freeze ID to approve, anything else to refuse
      register: __keyops_answer
      when: not (keyops_lift_without_asking | default(false) | bool)

    - name: Check the agent's confirmation
      ansible.builtin.assert:
        that: __keyops_answer.user_input | default('') | trim | lower == __keyops_preview.results[0].freeze_id[:8]
        fail_msg: >-
          Nothing was signed: the first 8 characters of the freeze ID were not typed. To approve, run the playbook in a terminal and type them.
        quiet: true
      when: not (keyops_lift_without_asking | default(false) | bool)

    - name: Sign the unfreeze approval
      keyops.lifecycle.freeze_lift: *lift
      register: __keyops_lift

    - name: Show whether the key is unfrozen
      ansible.builtin.debug:
        msg: >-
          {{ keyops_agent }} has approved unfreezing key {{ __keyops_lift.results[0].key_id }}. The key
          {{ 'is unfrozen' if __keyops_lift.results[0].lifted_for else 'is still frozen: more agents of one group must approve' }}.

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
