# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuers
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
    tasks_from: waiting.yml
  vars:
    __keyops_waiting_rows: "{{ keyops_rotation.progress.requests.waiting }}"
    # Without an issuer, the tasks that certify successors also renew certificates.
    keyops_certify_keys: >-
      {{ __keyops_keys | keyops.lifecycle.waiting_keys(
           __keyops_waiting_rows, keyops_issuer or ({'tasks': keyops_rotation_certify} if keyops_rotation_certify is defined else {})) }}
    __keyops_recorded_keys: >-
      {{ __keyops_keys | keyops.lifecycle.waiting_keys(__keyops_waiting_rows | map('combine', {'renew': false, 'replaces': none}) | list)
         | keyops.lifecycle.key_options('key_archive') if keyops_recovery_groups else [] }}
    __keyops_defers_failure: true
