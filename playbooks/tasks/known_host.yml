# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Require a known host in keyops_host
  ansible.builtin.assert:
    that: keyops_host is defined and keyops_host in groups['all']
    fail_msg: >-
      {{ 'keyops_host is missing' if keyops_host is not defined else
         'The inventory has no host ' ~ [keyops_host] | keyops.lifecycle.unknown_names(groups['all']) | join }}.
      Name a host with -e keyops_host=NAME.
    quiet: true
