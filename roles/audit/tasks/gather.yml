# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# An unreachable or failing host becomes a finding, and does not stop the audit of the others.
- name: Scan the host for keys
  keyops.lifecycle.private_key_info:
    keys: "{{ __keyops_keys | keyops.lifecycle.key_options('private_key_info', keyops_issuer | default(none)) }}"
    search: "{{ {'contents': true} | combine(__keyops_audit_search) }}"
    tokens: "{{ keyops_audit_tokens }}"
    volumes:
      declared_as: keyops_disks
      crypttab: "{{ keyops_audit_crypttab or omit }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'auditor', default=omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    spool: true
    _people: "{{ lookup('ansible.builtin.varnames', '^keyops_people$') | length > 0 }}"  # the list itself is not evaluated
  register: __keyops_audit_gathered
  ignore_unreachable: true
  failed_when: false

- name: Inspect the host's tokens
  keyops.lifecycle.hsm_info:
    tokens: "{{ keyops_audit_tokens | map('combine', {'rehearse': false}) | list }}"
    _skips_offline_tokens: true  # the scan reports an absent token as a location that was not searched
  register: __keyops_audit_probed
  when: keyops_audit_tokens | length > 0
  ignore_unreachable: true
  failed_when: false
