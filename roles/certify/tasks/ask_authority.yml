# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Have the requests signed where the authority's key is
  keyops.lifecycle.signed_certificates:
    key: "{{ keyops_asked.settings.key }}"
    key_passphrase: "{{ keyops_asked.settings.key_passphrase | default(omit) }}"
    key_pin: "{{ keyops_asked.settings.key_pin | default(omit) }}"
    certificate: "{{ keyops_asked.settings.certificate }}"
    days: "{{ keyops_asked.settings.days | default(omit) }}"
    extensions: "{{ keyops_asked.settings.extensions | default(omit) }}"
    requests: "{{ keyops_uncertified | map(attribute='1.request') | list }}"
  delegate_to: "{{ keyops_asked.settings.host | default('localhost') }}"
  register: keyops_issued
