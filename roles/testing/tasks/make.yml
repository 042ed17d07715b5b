# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the vault and its agents on the controller
  delegate_to: localhost
  run_once: true
  check_mode: false  # so that the role under test finds them in check mode
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  block:
    - name: Generate the agents' keys, and record them in the vault's first event
      keyops.lifecycle.private_key:
        keys: "{{ __keyops_testing_keys | keyops.lifecycle.key_options('private_key') }}"
        vault: "{{ __keyops_testing_vault }}"
        state_dir: "{{ keyops_testing_dir }}"
        policy: null  # overrides module_defaults: the test's own keys are exempt

    - name: Create their CSRs
      keyops.lifecycle.csr:
        keys: "{{ __keyops_testing_keys | keyops.lifecycle.key_options('csr') }}"
        state_dir: "{{ keyops_testing_dir }}"
        policy: null  # overrides module_defaults: the test's own keys are exempt

    - name: Certify them
      keyops.lifecycle.agent_certificates:
        signing_key: "{{ keyops_testing_dir }}/{{ item }}-signing.key"
        signing_request: "{{ keyops_testing_dir }}/{{ item }}-signing.csr"
        signing_certificate: "{{ keyops_testing_dir }}/{{ item }}-signing.pem"
        encryption_request: "{{ keyops_testing_dir }}/{{ item }}-encryption.csr"
        encryption_certificate: "{{ keyops_testing_dir }}/{{ item }}-encryption.pem"
        wrapping_request: "{{ keyops_testing_dir }}/{{ item }}-wrapping.csr"
        wrapping_certificate: "{{ keyops_testing_dir }}/{{ item }}-wrapping.pem"
      loop: [agent-1, agent-2]

    - name: Prove their keys, so that the role under test can remove archived keys
      keyops.lifecycle._testing_proofs:
        vault: "{{ __keyops_testing_vault }}"
        agents: ["{{ keyops_testing_dir }}/agent-1", "{{ keyops_testing_dir }}/agent-2"]
