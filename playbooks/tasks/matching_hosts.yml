# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# A play without hosts is skipped and looks like one in which all is well. So does a list with one mistyped name.
- name: Check that there are hosts to work on
  keyops.lifecycle.inventory_check:
    pattern: "{{ [keyops_hosts | default('all:!localhost')] | flatten | join(',') }}"
    variables: "{{ __keyops_required | default([]) }}"
  become: false
