# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# A path may be of other hosts of the play only. A path of no host is a mistake, and nothing is rotated.
- name: Check that each path of keyops_rotate_only is in keyops_keys
  ansible.builtin.assert:
    that: __keyops_unknown | length == 0
    fail_msg: >-
      keyops_rotate_only: keyops_keys has no key file {{ __keyops_unknown | join(', ') }}. Give the paths exactly as in keyops_keys.
    quiet: true
  vars:
    __keyops_elsewhere: >-
      {{ ansible_play_hosts_all | map('extract', hostvars) | selectattr('keyops_keys', 'defined') | map(attribute='keyops_keys')
         | flatten(levels=1) }}
    __keyops_unknown: >-
      {{ __keyops_only
         | keyops.lifecycle.unknown_names((keyops_keys + __keyops_elsewhere) | keyops.lifecycle.key_options('key_rotation') | map(attribute='key')) }}
