# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Withdraw the challenges of one issuer
  block:
    - name: Withdraw the challenges
      ansible.builtin.include_tasks: "{{ __keyops_current_issuer.settings.dns_tasks | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_dns_challenge:
          state: absent
          records: "{{ __keyops_challenges }}"
  rescue:
    - name: Record the failure, and continue with the other issuers
      ansible.builtin.set_fact:
        __keyops_certify_problems: >-
          {{ dict.fromkeys(__keyops_uncertified | map(attribute='1.key'), __keyops_cause) | combine(__keyops_certify_problems) }}
      vars:
        __keyops_cause: "its ACME challenges are still published; remove them from the DNS, and correct dns_tasks ({{ __keyops_user_failure }})"
