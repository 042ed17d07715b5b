# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Sign a new CRL if one is due
  keyops.lifecycle.revoked_certificates:
    key: "{{ __keyops_ca.key }}"
    key_passphrase: "{{ __keyops_ca.key_passphrase | default(omit) }}"
    key_pin: "{{ __keyops_ca.key_pin | default(omit) }}"
    certificate: "{{ __keyops_ca.certificate }}"
    records: "{{ __keyops_ca.records | default(omit) }}"
    crl_days: "{{ __keyops_ca.crl_days | default(omit) }}"
    offline: "{{ __keyops_ca.offline | default(omit) }}"
    days: "{{ __keyops_crl_renewal.days }}"
    create_crl: false
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
  delegate_to: "{{ __keyops_ca.host | default('localhost') }}"
  register: __keyops_crl_result
  # Each host that uses the CA reports a failure.
  failed_when: false
  ignore_unreachable: true
