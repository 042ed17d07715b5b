# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The credential is the archive's own unless the issuer names another; the role vault grants it nothing of a PKI engine.
- name: Submit the CSRs
  block:
    - name: Have the requests signed by the PKI engine
      keyops.lifecycle.vault_certificates:
        vault: "{{ __keyops_asked.settings.vault | default(keyops_vault) }}"
        mount: "{{ __keyops_asked.settings.mount | default(omit) }}"
        role: "{{ __keyops_asked.settings.role }}"
        days: "{{ __keyops_asked.settings.days | default(omit) }}"
        requests: "{{ __keyops_uncertified | map(attribute='1.request') | list }}"
      register: __keyops_issued
  rescue:
    - name: Note the failure, and go on with the other certificates and issuers
      ansible.builtin.set_fact:
        __keyops_unsigned: "{{ __keyops_unsigned | default([]) + [__keyops_unissued | join(', ') ~ ': ' ~ __keyops_issued.msg] }}"
