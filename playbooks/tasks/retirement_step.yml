# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Compare with the vault
  keyops.lifecycle.host_retirement:
    vault: "{{ __keyops_officer_vault }}"
    recovery_groups: "{{ __keyops_all_groups }}"
    host: "{{ keyops_host }}"
    reason: "{{ keyops_reason }}"
    rebuilt: "{{ keyops_rebuilt | default(omit) }}"
    found: "{{ __keyops_searched | default(omit) if __keyops_host_exists | bool else omit }}"
    expendable: >-
      {{ keyops_keys | default([]) | selectattr('destroy_unarchived', 'defined') | selectattr('destroy_unarchived', 'truthy', true) | map(attribute='key') }}
    revoked: "{{ __keyops_revoked | default([]) }}"
    revoked_by_hand: "{{ keyops_revoked_by_hand | default([]) }}"
    record: "{{ __keyops_stage == 'record' }}"
    finish: "{{ __keyops_stage == 'finish' }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_retirement
