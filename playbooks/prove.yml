# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Prove that an agent's keys still open its shares, on the agent's own machine:
#   ansible-playbook keyops.lifecycle.prove -e @anna-approve.yml
- name: Prove that an agent's keys still work
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/agent_keys.yml]
  vars_prompt:
    - name: keyops_agent_passphrase
      prompt: Passphrase of your keys, or PIN of your card
      private: true
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: true
      run_once: true
      when: keyops_strict | default(false) | bool

    - name: See that it is known who proves
      ansible.builtin.assert:
        that:
          - keyops_vault is defined
          - keyops_agent is defined
        fail_msg: Needed are keyops_vault and keyops_agent (your name in the recovery group).
        quiet: true

    - name: Open a sample of the shares
      keyops.lifecycle.agent_proof:
        vault: "{{ keyops_vault }}"
        agent: "{{ keyops_agent }}"
        sample: "{{ keyops_proof_sample | default(20) }}"
        encryption_key: "{{ __keyops_own_encryption_key }}"
        encryption_key_passphrase: "{{ omit if __keyops_own_encryption_key is match(__keyops_on_card) else __keyops_in_file }}"
        encryption_key_pin: "{{ __keyops_in_card if __keyops_own_encryption_key is match(__keyops_wants_pin) else omit }}"
        signing_key: "{{ __keyops_own_signing_key }}"
        signing_key_passphrase: "{{ omit if __keyops_own_signing_key is match(__keyops_on_card) else __keyops_in_file }}"
        signing_key_pin: "{{ __keyops_in_card if __keyops_own_signing_key is match(__keyops_wants_pin) else omit }}"
        wrapping_key: "{{ __keyops_wrapping or omit }}"
        wrapping_key_passphrase: "{{ __keyops_in_file if __keyops_wrapping and __keyops_wrapping is not match(__keyops_on_card) else omit }}"
        wrapping_key_pin: "{{ __keyops_in_card if __keyops_wrapping is match(__keyops_wants_pin) else omit }}"
        post_quantum_key: "{{ __keyops_own_post_quantum_key | default(omit, true) }}"
        post_quantum_key_passphrase: "{{ __keyops_in_file }}"
      register: __keyops_proof

    - name: Say how it went
      ansible.builtin.debug:
        msg: >-
          {{ __keyops_proof.opened }} of {{ __keyops_proof.results | length }} shares of the sample are right. {{ keyops_agent }} has
          {{ __keyops_proof.shares }}.

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)

    - name: Fail when a share does not open
      ansible.builtin.fail:
        msg: The warnings say what is wrong. Tell the administrator, since with one agent less, keys may be lost.
      when: __keyops_proof.opened < __keyops_proof.results | length
