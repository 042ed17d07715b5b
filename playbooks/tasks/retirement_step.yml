# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Compare with the vault
  keyops.lifecycle.host_retirement:
    vault: "{{ __keyops_officer_vault }}"
    recovery_groups: "{{ __keyops_all_groups }}"
    host: "{{ __keyops_assigned[inventory_hostname] | join(',') }}"
    other_hosts: "{{ __keyops_other_hosts if __keyops_stage in ['check', 'begin'] or ansible_check_mode else [] }}"
    reason: "{{ keyops_reason }}"
    rebuilt: "{{ keyops_rebuilt | default(omit, true) }}"
    revoke_removed: "{{ keyops_revoke_removed | default(omit, true) }}"
    found: "{{ __keyops_searched | default(omit) if __keyops_host_exists | bool else omit }}"
    expendable: >-
      {{ __keyops_keys | selectattr('destroy_unarchived', 'defined') | selectattr('destroy_unarchived', 'truthy', true) | map(attribute='key') }}
    revoked: "{{ __keyops_revoked | default([]) }}"
    revoked_by_hand: "{{ keyops_revoked_by_hand | default([], true) }}"
    # Each serial number must belong to one of the hosts. With several, that is known only once all have been checked.
    other_serials: >-
      {{ [] if ansible_play_hosts_all | length == 1
         else ansible_play_hosts | map('extract', hostvars) | map(attribute='__keyops_retirement.serials', default=[]) | flatten
           if __keyops_stage == 'begin' and keyops_revoked_by_hand | default('') != ''
         else keyops_revoked_by_hand | default([], true) }}
    record: "{{ __keyops_stage in ['begin', 'record'] }}"
    finish: "{{ __keyops_stage == 'finish' }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    _playbook_step: "{{ __keyops_stage }}"
  vars:
    __keyops_assigned: "{{ keyops_host | keyops.lifecycle.assigned_hosts(ansible_play_hosts_all) }}"
    # Every host's check covers all names, even if another host has already failed for a mistyped one.
    __keyops_remaining: "{{ ansible_play_hosts_all if __keyops_stage == 'check' else ansible_play_hosts }}"
    __keyops_other_hosts: "{{ __keyops_remaining | reject('eq', inventory_hostname) | map('extract', __keyops_assigned) | flatten }}"
  register: __keyops_retirement
