# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# An ID may be of another host. With serial, or without lockstep, only the hosts that answer last can tell.
- name: Reject key IDs that neither a host of the play nor the vault knows
  ansible.builtin.assert:
    that: __keyops_unknown | length == 0
    fail_msg: >-
      keyops_rotate_key_ids: neither a host of this play nor the vault has the key {{ __keyops_unknown | join(', ') }}. Correct the ID.
    quiet: true
  vars:
    __keyops_peers: "{{ ansible_play_hosts_all | map('extract', hostvars) | map(attribute='keyops_rotation', default={}) | select | list }}"
    __keyops_unknown: >-
      {{ keyops_rotation.key_ids | keyops.lifecycle.unknown_names(
           __keyops_peers | map(attribute='key_ids', default={}) | map('dict2items') | flatten | selectattr('value') | map(attribute='key') | list
           + __keyops_peers | map(attribute='results', default=[]) | flatten | map(attribute='key_id') | select | list) }}
  when: >-
    ansible_play_hosts_all[-1] in ansible_play_batch
    and ansible_play_hosts | map('extract', hostvars) | selectattr('keyops_keys', 'defined') | selectattr('keyops_rotation', 'undefined') | length == 0
