# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: true
  run_once: true
  when: keyops_strict | bool

- name: See which certificates are missing
  keyops.lifecycle.key_certificate:
    keys: "{{ __keyops_issuers | map(attribute='certificates') | flatten(levels=1) }}"
    presume_requests: "{{ ansible_check_mode }}"
    vault: "{{ keyops_vault | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  check_mode: true
  changed_when: ansible_check_mode and __keyops_certificates.changed | default(false) | bool
  # An earlier refusal fails the host further down, after the other keys have their certificates.
  failed_when: __keyops_certificates is failed and __keyops_certificates.error_class | default('') != 'CertificateRefused'
  register: __keyops_certificates
  when: __keyops_issuers | length > 0

# By number: Ansible hands the items of a loop to callbacks, and an issuer may have a passphrase.
- name: Have them issued
  ansible.builtin.include_tasks: issue.yml
  loop: "{{ range(__keyops_issuers | length) | list }}"
  loop_control:
    loop_var: __keyops_issuer_number
  vars:
    __keyops_asked: "{{ __keyops_issuers[__keyops_issuer_number] }}"
  when: not ansible_check_mode and __keyops_uncertified | length > 0

- name: Fail where an issuer did not sign
  ansible.builtin.include_tasks: unsigned.yml
  when: __keyops_unsigned | default([]) | length > 0

- name: Fail where a refused certificate is not ordered again
  ansible.builtin.fail:
    msg: "{{ __keyops_certificates.msg }}"
  when: __keyops_certificates.error_class is defined

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
