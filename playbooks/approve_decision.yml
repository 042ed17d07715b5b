# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Approve a decision about archived keys, on the agent's own machine (docs/reference/retention.md):
#   ansible-playbook keyops.lifecycle.approve_decision -e @anna-approve.yml -e keyops_decision_id=...
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Approve a decision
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
          - keyops_decision_id is defined
          - keyops_agent is defined
        fail_msg: Set keyops_decision_id (as the requester told you), keyops_vault and keyops_agent (your name in the recovery group).
        quiet: true

    - name: Preview the decision
      keyops.lifecycle.decision_approval: &approval
        vault: "{{ lookup('keyops.lifecycle.vault', 'agent') }}"
        decision_id: "{{ keyops_decision_id }}"
        agent: "{{ keyops_agent }}"
        signing_key: "{{ __keyops_own_signing_key }}"
        signing_key_passphrase: "{{ __keyops_signing_passphrase }}"
        signing_key_pin: "{{ __keyops_signing_pin }}"
        encryption_key: "{{ __keyops_own_encryption_key }}"
        encryption_key_passphrase: "{{ __keyops_encryption_passphrase }}"
        encryption_key_pin: "{{ __keyops_encryption_pin }}"
        wrapping_key: "{{ __keyops_wrapping | default(omit, true) }}"
        wrapping_key_passphrase: "{{ __keyops_wrapping_passphrase }}"
        wrapping_key_pin: "{{ __keyops_wrapping_pin }}"
        post_quantum_key: "{{ __keyops_own_post_quantum_key | default(omit, true) }}"
        post_quantum_key_passphrase: "{{ __keyops_in_file }}"
      check_mode: true
      register: __keyops_preview
      changed_when: false

    - name: Ask whether to approve
      ansible.builtin.pause:
        # The keys come first, so that a long list does not push the summary off the screen.
        prompt: |
          The decision covers these keys:
          {% for row in __keyops_preview.covered_keys %}
            {{ row.key_id }} {{ row.host }}:{{ row.key }} of {{ row.key_owner }}
          {% endfor %}
          {{ {'destroy': 'PERMANENTLY DESTROY', 'lift_hold': 'RELEASE all holds on', 'retire': 'DESTROY replaced shares of',
              'retire_revision': 'DESTROY all shares of a group that has lost its quorum in',
              'protect': 'DESTROY shares without a post-quantum layer in'}[
             __keyops_preview.purpose] }} the archive of
          {{ __keyops_preview.key_count }} key(s):
          {% for owner in __keyops_preview.key_owners %}
            {{ owner.key_count }} of {{ owner.key_owner }}
          {% endfor %}
          {% for agent in __keyops_preview.former_agents %}
            {{ agent.key_count }} with old shares of {{ agent.name }}, who has been replaced
          {% endfor %}
          because:   {{ __keyops_preview.reason }}
          {% for hold in __keyops_preview.holds %}
          held:      {{ hold.key_count }} key(s), {{ hold.reason }}
          {% endfor %}
          asked by:  {{ __keyops_preview.requester.subject | truncate(300) }}
                     (key ID {{ __keyops_preview.requester.key_id }})
          Type the first 8 characters of the decision ID to approve, anything else to refuse
      register: __keyops_answer
      when: not (keyops_approve_without_asking | default(false) | bool)

    - name: Check the agent's confirmation
      ansible.builtin.assert:
        that: __keyops_answer.user_input | default('') | trim | lower == __keyops_preview.decision_id[:8]
        fail_msg: >-
          Nothing was approved: the first 8 characters of the decision ID were not typed. To approve, run the playbook in a terminal and type them.
        quiet: true
      when: not (keyops_approve_without_asking | default(false) | bool)

    - name: Approve
      keyops.lifecycle.decision_approval: *approval

    - name: Show the next step
      ansible.builtin.debug:
        msg: >-
          {{ 'Would be approved' if ansible_check_mode else 'Approved' }}: {{ __keyops_preview.purpose }}, for {{ __keyops_preview.key_count }} key(s) of
          {{ __keyops_preview.key_owners | map(attribute='key_owner') | join(', ') }}.
          If this vault is a copy, give it to the next agent, or back to the administrator for the playbook merge.

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
