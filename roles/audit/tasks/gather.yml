# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# An unreachable or failing host becomes a finding, and does not stop the audit of the others.
# Only a wrong value of one of the role's variables also fails the host.
- name: Scan the host for keys
  keyops.lifecycle.private_key_info:
    keys: "{{ __keyops_keys | keyops.lifecycle._usable_keys('private_key_info', keyops_issuer | default(none)) }}"
    # The action refuses another type. The lookup delays the evaluation until after the test.
    search: "{{ {'contents': true} | combine(lookup('ansible.builtin.vars', '__keyops_audit_search')) if keyops_audit_search is mapping else omit }}"
    tokens: "{{ keyops_audit_tokens }}"
    volumes:
      declared_as: keyops_disks
      crypttab: "{{ keyops_audit_crypttab or omit }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'auditor', default=omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    spool: true
    _for_audit: true
    _people: "{{ lookup('ansible.builtin.varnames', '^keyops_people$') | length > 0 }}"  # the list itself is not evaluated
  register: __keyops_audit_gathered
  ignore_unreachable: true
  failed_when:
    - __keyops_audit_gathered['_audit'] is not defined
    - __keyops_audit_gathered.error_class | default('') == 'OptionError'
