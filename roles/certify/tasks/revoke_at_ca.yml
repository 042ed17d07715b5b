# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Revoke the certificates and write the CRL
  keyops.lifecycle.revoked_certificates:
    key: "{{ __keyops_ca.key }}"
    key_passphrase: "{{ __keyops_ca.key_passphrase | default(omit) }}"
    key_pin: "{{ __keyops_ca.key_pin | default(omit) }}"
    certificate: "{{ __keyops_ca.certificate }}"
    records: "{{ __keyops_ca.records | default(omit) }}"
    crl_days: "{{ __keyops_ca.crl_days | default(omit) }}"
    offline: "{{ __keyops_ca.offline | default(omit) }}"
    certificates: "{{ __keyops_revocation.certificates }}"
    reason: "{{ __keyops_revocation.reason | default(omit) }}"
    vault: "{{ __keyops_revocation_vault if __keyops_revocation_vault is defined else lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
  vars:
    __keyops_ca: "{{ __keyops_revocation.issuer.authority }}"
  delegate_to: "{{ __keyops_ca.host | default('localhost') }}"
  register: __keyops_revocation_result
  failed_when: __keyops_revocation_result is failed and __keyops_revocation_result.results | default([]) | length == 0
