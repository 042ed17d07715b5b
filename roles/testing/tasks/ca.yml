# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the CA on the controller
  delegate_to: localhost
  run_once: true
  check_mode: false  # so that the role under test finds it in check mode
  vars:
    ansible_connection: local
    ansible_become: false
    ansible_python_interpreter: "{{ ansible_playbook_python }}"
  when: __keyops_testing_authority.certificate is not file
  block:
    - name: Generate the CA's key
      keyops.lifecycle.private_key:
        keys: "{{ [__keyops_testing_ca_key] | keyops.lifecycle.key_options('private_key') }}"
        vault: "{{ __keyops_testing_vault }}"
        state_dir: "{{ keyops_testing_dir }}"
        policy: null  # overrides module_defaults: the test's own keys are exempt

    - name: Create its CSR
      keyops.lifecycle.csr:
        keys: "{{ [__keyops_testing_ca_key] | keyops.lifecycle.key_options('csr') }}"
        state_dir: "{{ keyops_testing_dir }}"
        policy: null  # overrides module_defaults: the test's own keys are exempt

    # Only this module self-signs a CSR. It also requires an encryption certificate, and leaves an existing one unchanged.
    - name: Self-sign its certificate
      keyops.lifecycle.agent_certificates:
        signing_key: "{{ __keyops_testing_authority.key }}"
        signing_request: "{{ __keyops_testing_ca_key.request.path }}"
        signing_certificate: "{{ __keyops_testing_authority.certificate }}"
        encryption_request: "{{ keyops_testing_dir }}/agent-1-encryption.csr"
        encryption_certificate: "{{ keyops_testing_dir }}/agent-1-encryption.pem"

- name: Set the host's issuer
  ansible.builtin.set_fact:
    keyops_issuer:
      authority: "{{ __keyops_testing_authority }}"
