# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The credential is the archive's own unless the issuer names another; the role vault grants it nothing of a PKI engine.
- name: Submit the CSRs
  block:
    - name: Have the requests signed by the PKI engine
      keyops.lifecycle.vault_certificates:
        vault: "{{ keyops_asked.settings.vault | default(keyops_vault) }}"
        mount: "{{ keyops_asked.settings.mount | default(omit) }}"
        role: "{{ keyops_asked.settings.role }}"
        days: "{{ keyops_asked.settings.days | default(omit) }}"
        requests: "{{ keyops_uncertified | map(attribute='1.request') | list }}"
      register: keyops_issued
  always:
    - name: Install the certificates that were issued despite the failure
      keyops.lifecycle.key_certificate:
        keys: "{{ keyops_uncertified | map('first') | zip(keyops_issued.results) | map('combine') | selectattr('issued') | list }}"
        vault: "{{ keyops_vault | default(omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
      when: keyops_issued is failed and keyops_issued.results is defined
