# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# A play without hosts is skipped and looks like one in which all is well. So does a list with one mistyped name.
- name: Check that the pattern matches a host
  ansible.builtin.assert:
    that: __keyops_mistyped | length == 0 and query('inventory_hostnames', __keyops_pattern) | length > 0
    fail_msg: >-
      No host of the inventory matches {{ __keyops_mistyped | join(', ') or __keyops_pattern }}, so nothing was done. Correct
      keyops_hosts or the inventory.
    quiet: true
  vars:
    __keyops_pattern: "{{ [keyops_hosts | default('all:!localhost')] | flatten | join(',') }}"
    # Plain names only. A colon does not separate within an IPv6 address, a slice or a regular expression.
    __keyops_mistyped: >-
      {{ __keyops_pattern.split(',' if __keyops_pattern is search('[,~[]|::') or __keyops_pattern in groups['all'] else ':')
         | map('trim', ' !&') | select('match', '[A-Za-z0-9_][A-Za-z0-9_.-]*$')
         | keyops.lifecycle.unknown_names(groups['all'] + groups | list + ['localhost', '127.0.0.1']) }}
  become: false
