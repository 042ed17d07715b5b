# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Check that each ID of keyops_rotate_key_ids exists
  ansible.builtin.include_tasks: key_ids.yml
  when: false in (keyops_rotation.key_ids | default({})).values()

- name: Show which keys are due, and why
  ansible.builtin.debug:
    msg: "{{ __keyops_due | items2dict('key', 'reasons') }}"
  vars:
    __keyops_due: "{{ keyops_rotation.results | default([]) | selectattr('state', 'in', ['due', 'renew']) }}"
  when: __keyops_due | length > 0

# The module has asked the vault about archived keys. Of the others, only the hosts of this play can tell.
- name: Refuse to split a decryption key that hosts share
  ansible.builtin.assert:
    that: __keyops_shared | length == 0
    fail_msg: >-
      Other hosts of this play also use {{ __keyops_shared | map(attribute='key') | join(', ') }}, and rotating would give each host a key of its
      own. If you want that, set split_shared: true; otherwise see docs/reference/rotation.md, Keys that hosts share.
    quiet: true
  vars:
    __keyops_kept_whole: >-
      {{ keyops_keys | rejectattr('key', 'in', keyops_keys | selectattr('split_shared', 'defined') | selectattr('split_shared') | map(attribute='key') | list)
         | map(attribute='key')
         | difference(keyops_keys | keyops.lifecycle.key_options('key_archive') | map(attribute='key') if keyops_recovery_groups else []) }}
    __keyops_risky: >-
      {{ keyops_rotation.results | default([]) | selectattr('state', 'eq', 'due') | selectattr('usage', 'in', ['key_transport', 'key_agreement'])
         | list }}
    __keyops_shared: >-
      {{ __keyops_risky | selectattr('key', 'in', __keyops_kept_whole) | selectattr('key_id', 'in',
           ansible_play_hosts_all | difference([inventory_hostname]) | map('extract', hostvars)
           | map(attribute='keyops_rotation', default={}) | map(attribute='results', default=[]) | flatten | map(attribute='key_id') | list) | list }}
  when: __keyops_risky | length > 0 and __keyops_kept_whole | intersect(__keyops_risky | map(attribute='key')) | length > 0
