# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
__keyops_testing_vault:
  backend: sqlite
  path: "{{ keyops_testing_dir }}/vault.db"
  create: true

__keyops_testing_recovery_groups:
  - name: testing
    threshold: 2
    agents:
      - name: agent-1
        encryption_certificate: "{{ lookup('ansible.builtin.file', keyops_testing_dir ~ '/agent-1-encryption.pem') }}"
        signing_certificate: "{{ lookup('ansible.builtin.file', keyops_testing_dir ~ '/agent-1-signing.pem') }}"
        wrapping_certificate: "{{ lookup('ansible.builtin.file', keyops_testing_dir ~ '/agent-1-wrapping.pem') }}"
      - name: agent-2
        encryption_certificate: "{{ lookup('ansible.builtin.file', keyops_testing_dir ~ '/agent-2-encryption.pem') }}"
        signing_certificate: "{{ lookup('ansible.builtin.file', keyops_testing_dir ~ '/agent-2-signing.pem') }}"
        wrapping_certificate: "{{ lookup('ansible.builtin.file', keyops_testing_dir ~ '/agent-2-wrapping.pem') }}"

# The agents' keys have no passphrase, since it would be stored in the same directory.
__keyops_testing_keys:
  - key: "{{ keyops_testing_dir }}/agent-1-encryption.key"
    usage: key_agreement
    algorithm: ec-p256
    request: {path: "{{ keyops_testing_dir }}/agent-1-encryption.csr", subject: CN=agent-1 of a test, require_receipt: false}
  - key: "{{ keyops_testing_dir }}/agent-1-signing.key"
    usage: signature
    algorithm: ec-p256
    request: {path: "{{ keyops_testing_dir }}/agent-1-signing.csr", subject: CN=agent-1 of a test, require_receipt: false}
  - key: "{{ keyops_testing_dir }}/agent-1-wrapping.key"
    usage: key_transport
    algorithm: rsa-2048
    request: {path: "{{ keyops_testing_dir }}/agent-1-wrapping.csr", subject: CN=agent-1 of a test, require_receipt: false}
  - key: "{{ keyops_testing_dir }}/agent-2-encryption.key"
    usage: key_agreement
    algorithm: ec-p256
    request: {path: "{{ keyops_testing_dir }}/agent-2-encryption.csr", subject: CN=agent-2 of a test, require_receipt: false}
  - key: "{{ keyops_testing_dir }}/agent-2-signing.key"
    usage: signature
    algorithm: ec-p256
    request: {path: "{{ keyops_testing_dir }}/agent-2-signing.csr", subject: CN=agent-2 of a test, require_receipt: false}
  - key: "{{ keyops_testing_dir }}/agent-2-wrapping.key"
    usage: key_transport
    algorithm: rsa-2048
    request: {path: "{{ keyops_testing_dir }}/agent-2-wrapping.csr", subject: CN=agent-2 of a test, require_receipt: false}

__keyops_testing_authority:
  key: "{{ keyops_testing_dir }}/ca.key"
  certificate: "{{ keyops_testing_dir }}/ca.pem"
  days: 45

__keyops_testing_ca_key:
  key: "{{ __keyops_testing_authority.key }}"
  usage: certificate_signing
  algorithm: ec-p384
  request: {path: "{{ keyops_testing_dir }}/ca.csr", subject: CN=CA of a test, certificate_authority: true}
