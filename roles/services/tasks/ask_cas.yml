# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The action adds each CA's secrets, and notes the answer for all members.
- name: Sign the CRLs that are due, and read the certificates and CRLs
  keyops.lifecycle.revoked_certificates:
    key: "{{ __keyops_ca_visit.ca.options.key }}"
    certificate: "{{ __keyops_ca_visit.ca.options.certificate }}"
    records: "{{ __keyops_ca_visit.ca.options.records | default(omit, true) }}"
    crl_days: "{{ __keyops_ca_visit.ca.options.crl_days | default(omit) }}"
    offline: "{{ __keyops_ca_visit.ca.options.offline | default(omit) }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
  delegate_to: "{{ __keyops_ca_visit.ca.host or 'localhost' }}"
  loop: "{{ __keyops_ca_visits }}"
  loop_control:
    loop_var: __keyops_ca_visit
    label: "{{ __keyops_ca_visit.ca.options.certificate }}"
