# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Renews the CRLs of the CAs on tokens and other hosts that keyops_keys uses. One host of the play asks each CA.
# Sets __keyops_crl_problems, a list of {msg, error_class}, and does not fail the host.
- name: Renew the CRLs
  block:
    - name: Note which CAs this host uses
      ansible.builtin.set_fact:
        __keyops_crl_renewals: "{{ __keyops_keys | keyops.lifecycle.crl_renewals(keyops_issuer) }}"

    - name: Choose one host for each CA
      ansible.builtin.set_fact:
        __keyops_crl_renewals: "{{ __keyops_keys | keyops.lifecycle.crl_renewals(keyops_issuer, ansible_play_hosts_all, hostvars) }}"

    - name: Ask each CA for a new CRL if one is due
      ansible.builtin.include_tasks: renew_crl.yml
      loop: "{{ __keyops_crl_renewals | selectattr('leader', 'eq', inventory_hostname) | list }}"
      loop_control:
        loop_var: __keyops_crl_renewal
        label: "{{ __keyops_crl_renewal.ca[:16] }}"
      vars:
        __keyops_ca: "{{ (__keyops_keys[__keyops_crl_renewal.key_index].issuer | default(keyops_issuer)).authority }}"

    # With the strategy free, a reply may not have arrived yet. The host that asks then reports it.
    - name: Collect the problems of this host's CAs
      ansible.builtin.set_fact:
        __keyops_crl_problems: >-
          {%- set problems = [] -%}
          {%- for renewal in __keyops_crl_renewals -%}
          {%- set dummy = problems.extend(hostvars[renewal.leader].get('__keyops_crl_replies', {}).get(renewal.ca, [])) -%}
          {%- endfor -%}
          {{ problems }}
  rescue:
    - name: Record that the CRLs were not renewed
      ansible.builtin.set_fact:
        __keyops_crl_problems:
          - msg: "the CRLs were not renewed: {{ ansible_failed_result.msg | default('see the failed task') }}"
            error_class: "{{ ansible_failed_result.error_class | default('') }}"
