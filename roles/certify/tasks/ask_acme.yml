# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# DNS-01. issue.yml withdraws the challenges, once the certificates are installed.
- name: Clear the orders of the previous issuer
  ansible.builtin.set_fact:
    __keyops_acme_orders: {}
    __keyops_issued: {}

- name: Get the certificates from the ACME server
  block:
    - name: Order the certificates
      keyops.lifecycle.acme_order:
        acme: "{{ __keyops_current_issuer.settings }}"
        orders: >-
          {%- set orders = [] -%}
          {%- for wanted, found in __keyops_uncertified -%}
          {%- set dummy = orders.append({'request': found.request, 'replaces': wanted.get('replaces')}) -%}
          {%- endfor -%}
          {{ orders }}
      register: __keyops_acme_orders
      # Continue with the accepted orders; acme_certificates then fails for the refused ones.
      failed_when: __keyops_acme_orders is not changed

    - name: Publish the challenges
      ansible.builtin.include_tasks: "{{ __keyops_current_issuer.settings.dns_tasks | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_dns_challenge:
          state: present
          records: "{{ __keyops_challenges }}"
      when: __keyops_challenges | length > 0

    - name: Complete the challenges, and fetch the certificates
      keyops.lifecycle.acme_certificates:
        acme: "{{ __keyops_current_issuer.settings }}"
        orders: "{{ __keyops_acme_orders.results }}"
      register: __keyops_issued
  rescue:
    - name: Record the failure, and continue with the other certificates and issuers
      ansible.builtin.set_fact:
        __keyops_certify_class: "{{ __keyops_certify_class or ansible_failed_result.error_class | default('') }}"
        __keyops_certify_problems: >-
          {%- set problems = dict(__keyops_certify_problems) -%}
          {%- for found, reply in __keyops_uncertified | map('last') | zip_longest(__keyops_issued.results | default([]), fillvalue={})
              if not reply.get('issued') -%}
          {%- set dummy = problems.update({found.key: reply.get('error') or __keyops_cause}) -%}
          {%- endfor -%}
          {{ problems }}
      vars:
        __keyops_cause: >-
          {{ __keyops_issued.msg | default(__keyops_acme_orders.msg if __keyops_acme_orders is not changed
                                           else 'the challenges were not published: ' ~ __keyops_user_failure) }}
