# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Loop over indexes: Ansible passes the items of a loop to callbacks, and an issuer may have a passphrase.
- name: Get the certificates of each issuer
  ansible.builtin.include_tasks: issue.yml
  loop: "{{ range(__keyops_issuers | length) | list }}"
  loop_control:
    loop_var: __keyops_issuer_number
  vars:
    __keyops_current_issuer: "{{ __keyops_issuers[__keyops_issuer_number] }}"
  when: __keyops_current_issuer.kind != 'authority' and __keyops_uncertified | length > 0

- name: Fail for the keys that have a problem
  keyops.lifecycle._fail:
    failures:
      - error_class: "{{ __keyops_certify_class or 'IssuerRefused' }}"
        msg: >-
          {%- for cause, problems in __keyops_certify_problems.items() | list | groupby('1') -%}
          {%- set keys = problems | map('first') | list -%}
          {{ '' if keys[0] in __keyops_certified | default([]) else 'No certificate for ' }}{{ keys | join(', ') }}:
          {{ cause }}{{ '' if loop.last else '. ' }}{%- endfor -%}
  when:
    - __keyops_certify_problems | length > 0
    - __keyops_defers_failure is undefined  # rotate fails at its own end
    - not (__keyops_has_next_round | default(false) | bool)
