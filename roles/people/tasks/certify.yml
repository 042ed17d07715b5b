# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuers
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
    tasks_from: waiting.yml
  vars:
    keyops_certify_keys: "{{ __keyops_people.to_certify | keyops.lifecycle._with_issuers(keyops_people_keys) }}"
    __keyops_waiting_rows: "{{ __keyops_people.to_certify.rows }}"
    __keyops_defers_failure: true

- name: Deliver the certified keys
  ansible.builtin.import_tasks: apply.yml
  vars:
    __keyops_answers:
      progress: "{{ __keyops_people.progress }}"
      issuer_problems: "{{ __keyops_certify_problems }}"
