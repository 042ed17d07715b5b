# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Have the requests signed where the authority's key is
  keyops.lifecycle.signed_certificates:
    key: "{{ __keyops_asked.settings.key }}"
    key_passphrase: "{{ __keyops_asked.settings.key_passphrase | default(omit) }}"
    key_pin: "{{ __keyops_asked.settings.key_pin | default(omit) }}"
    certificate: "{{ __keyops_asked.settings.certificate }}"
    days: "{{ __keyops_asked.settings.days | default(omit) }}"
    extensions: "{{ __keyops_asked.settings.extensions | default(omit) }}"
    records: "{{ __keyops_asked.settings.records | default(omit) }}"
    crl_days: "{{ __keyops_asked.settings.crl_days | default(omit) }}"
    crl_url: "{{ __keyops_asked.settings.crl_url | default(omit) }}"
    ca_issuers_url: "{{ __keyops_asked.settings.ca_issuers_url | default(omit) }}"
    ocsp_url: "{{ __keyops_asked.settings.ocsp_url | default(omit) }}"
    requests: "{{ __keyops_uncertified | map(attribute='1.request') | list }}"
  delegate_to: "{{ __keyops_asked.settings.host | default('localhost') }}"
  register: __keyops_issued
