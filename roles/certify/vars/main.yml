# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# keyops_keys, also where its names use facts that the play lacks. Tasks read only this variable.
__keyops_keys: "{{ lookup('keyops.lifecycle.declared_keys', default=none) or keyops_keys }}"
# For each issuer: its kind, its settings, and the certificates that it must issue.
__keyops_issuers: "{{ keyops_certify_keys | keyops.lifecycle.by_issuer(keyops_issuer, true) }}"
# The certificates that wait for one issuer, as pairs of the desired certificate and the host's current state.
__keyops_uncertified: >-
  {%- set certificates = __keyops_current_issuer.certificates -%}
  {%- set wanted = dict(certificates | map(attribute='certificate') | zip(certificates)) -%}
  {%- set found = __keyops_waiting_rows | selectattr('certificate', 'in', wanted) | list -%}
  {{ found | map(attribute='certificate') | map('extract', wanted) | zip(found) | list }}
# The replies that have a certificate.
__keyops_obtained: "{{ __keyops_replies | selectattr('is_issued') | list }}"
# The items of key_archive for those keys.
__keyops_obtained_archives: >-
  {{ __keyops_recorded_keys | default([]) | selectattr('key', 'in', dict.fromkeys(__keyops_obtained | map(attribute='key'))) | list }}
# Why one of the user's tasks has failed. Ansible passes the result to a rescue section even if no_log hides it.
__keyops_user_failure: >-
  {{ 'a task of the issuer failed; see its output above'
     if ansible_failed_task.no_log | default(false) or ansible_failed_result['_ansible_no_log'] | default(false)
        or not ansible_failed_result.msg | default('')
     else 'a task of the issuer failed: ' ~ ansible_failed_result.msg }}
# The challenges that the ACME server expects to be published.
__keyops_challenges: "{{ __keyops_acme_orders.results | default([]) | map(attribute='challenges') | flatten | unique(case_sensitive=true) }}"
