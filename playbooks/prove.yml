# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Prove that an agent's keys still decrypt their shares, on the agent's own machine:
#   ansible-playbook keyops.lifecycle.prove -e @anna-approve.yml
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Prove that an agent's keys still work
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
          - query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
          - keyops_agent is defined
        fail_msg: Set keyops_vault and keyops_agent (your name in the recovery group).
        quiet: true

    - name: Decrypt a sample of the shares
      keyops.lifecycle.agent_proof:
        vault: "{{ lookup('keyops.lifecycle.vault', 'agent') }}"
        agent: "{{ keyops_agent }}"
        sample: "{{ 20 if keyops_proof_sample | default('') == '' else keyops_proof_sample }}"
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
      register: __keyops_proof

    - name: Show the result
      ansible.builtin.debug:
        msg: >-
          {{ __keyops_proof.opened }} of {{ __keyops_proof.results | length }} sampled shares are valid. {{ keyops_agent }} has
          {{ __keyops_proof.shares }} share(s) in total.

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)

    - name: Fail if a share cannot be decrypted
      ansible.builtin.fail:
        msg: Some shares could not be decrypted; see the warnings. Tell the officer, because keys may become unrecoverable without your shares.
      when: __keyops_proof.opened < __keyops_proof.results | length
