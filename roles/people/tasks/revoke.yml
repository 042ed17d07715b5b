# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuers
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
    tasks_from: revoke.yml
  vars:
    __keyops_people_issuers: "{{ ([keyops_issuer] + keyops_people_keys | map(attribute='issuer', default={}) | list) | select | unique }}"
    __keyops_revocations: >-
      {{ __keyops_people_issuers | keyops.lifecycle.revocation_offers(__keyops_people.to_revoke.keyCompromise | default([]), [], 'keyCompromise')
         + __keyops_people_issuers
           | keyops.lifecycle.revocation_offers(__keyops_people.to_revoke.cessationOfOperation | default([]), [], 'cessationOfOperation') }}

- name: Record the revocations
  ansible.builtin.import_tasks: apply.yml
  vars:
    __keyops_answers:
      progress: "{{ __keyops_people.progress }}"
      revoked: "{{ __keyops_revoked }}"
