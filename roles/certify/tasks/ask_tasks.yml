# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Get one certificate from the custom issuer
  block:
    - name: Run the custom issuer tasks
      ansible.builtin.include_tasks: "{{ __keyops_current_issuer.settings | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_to_certify:
          key: "{{ __keyops_waiting_row.key }}"
          key_id: "{{ __keyops_waiting_row.key_id }}"
          usage: "{{ __keyops_waiting_row.usage }}"
          request: "{{ __keyops_waiting_row.path }}"
          certificate: "{{ __keyops_waiting_row.issued_path }}"
  rescue:
    - name: Record the failure, and continue with the other certificates and issuers
      ansible.builtin.set_fact:
        __keyops_certify_class: "{{ __keyops_certify_class or ansible_failed_result.error_class | default('') }}"
        __keyops_certify_problems: "{{ __keyops_certify_problems | combine({__keyops_waiting_row.key: __keyops_user_failure}) }}"
