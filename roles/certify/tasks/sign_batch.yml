# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Sign the CSRs with the CA's key
  keyops.lifecycle.signed_certificates:
    key: "{{ __keyops_ca.key }}"
    key_passphrase: "{{ __keyops_ca.key_passphrase | default(omit) }}"
    key_pin: "{{ __keyops_ca.key_pin | default(omit) }}"
    certificate: "{{ __keyops_ca.certificate }}"
    days: "{{ __keyops_ca.days | default(omit) }}"
    extensions: "{{ __keyops_ca.extensions | default(omit) }}"
    records: "{{ __keyops_ca.records | default(omit) }}"
    crl_days: "{{ __keyops_ca.crl_days | default(omit) }}"
    offline: "{{ __keyops_ca.offline | default(omit) }}"
    crl_url: "{{ __keyops_ca.crl_url | default(omit) }}"
    ca_issuers_url: "{{ __keyops_ca.ca_issuers_url | default(omit) }}"
    ocsp_url: "{{ __keyops_ca.ocsp_url | default(omit) }}"
    requests: "{{ __keyops_batch.requests }}"
    renewals: "{{ __keyops_batch.renewals }}"
    policy: "{{ keyops_policy | default(omit) }}"
    # A CSR waits for this task only after key_certificate has challenged a key that cannot sign.
    possession_verified: true
    on_refusal: skip
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
  delegate_to: "{{ __keyops_ca.host | default('localhost') }}"
  register: __keyops_ca_result
  # Each host reports a failure for its own keys.
  failed_when: __keyops_ca_result is failed and __keyops_ca_result.msg is undefined
  ignore_unreachable: true
  vars:
    __keyops_fails_if_unreachable: true
