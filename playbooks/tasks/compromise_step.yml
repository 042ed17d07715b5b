# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Compare with the vault
  keyops.lifecycle.key_compromise:
    vault: "{{ __keyops_officer_vault }}"
    recovery_groups: "{{ __keyops_all_groups }}"
    reason: "{{ keyops_reason }}"
    key_ids: >-
      {{ __keyops_compromise.key_ids if keyops_compromised_certificate | default('') != '' and not __keyops_reads_file | bool
         else keyops_compromised_keys | default(omit, true) }}
    certificate: >-
      {{ keyops_compromised_certificate | keyops.lifecycle.controller_path
         if keyops_compromised_certificate | default('') != '' and __keyops_reads_file | bool else omit }}
    host: "{{ keyops_compromised_host | default(omit) }}"
    rebuilt: "{{ keyops_rebuilt | default(omit, true) }}"
    departed_owner: "{{ keyops_departed_owner | default(omit, true) }}"
    returned: "{{ keyops_returned | default(omit, true) }}"
    unused_certificates: "{{ keyops_unused_certificates | default(omit, true) }}"
    spared: "{{ keyops_spared_keys | default(omit) }}"
    revoke_first: "{{ keyops_revoke_first | default(omit, true) }}"
    fleet: "{{ query('ansible.builtin.inventory_hostnames', keyops_hosts | default('all:!localhost')) }}"
    _playbook_step: "{{ __keyops_step }}"
    _within_limit: "{{ __keyops_fleet_within_limit | default(omit) }}"
    _just_revoked: "{{ __keyops_compromise['_just_revoked'] if __keyops_step == 'confirm' else omit }}"
    found_as: "{{ omit if __keyops_step == 'ban' else '__keyops_searched' }}"
    revoked: "{{ __keyops_revoked | default([]) }}"
    revoked_by_hand: "{{ keyops_revoked_by_hand | default([], true) if __keyops_step in ['revoke', 'report', 'confirm'] else [] }}"
    dest: "{{ __keyops_report if __keyops_step in ['report', 'confirm'] else omit }}"
  vars:
    # The rotation may replace the certificate's file, so the later steps use what the first has stored in the vault.
    __keyops_reads_file: "{{ __keyops_step == 'ban' or ansible_check_mode }}"
  register: __keyops_compromise
