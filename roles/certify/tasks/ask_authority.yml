# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Collect the CA's certificates and refusals
  ansible.builtin.set_fact:
    __keyops_issued:
      results: "{{ __keyops_replies }}"
    __keyops_certify_problems: >-
      {{ __keyops_certify_problems
         | combine(dict(__keyops_uncertified | map(attribute='1.key') | zip(__keyops_replies | map(attribute='error', default='')) | selectattr('1'))) }}
    __keyops_certify_class: "{{ __keyops_certify_class or __keyops_replies | map(attribute='error_class', default='') | select | first | default('') }}"
  vars:
    __keyops_replies: "{{ __keyops_uncertified | map(attribute='1.request') | map('extract', __keyops_signed) | list }}"
