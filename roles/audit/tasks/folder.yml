# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Check, before any host is contacted, that the audit's result or report can be written to each of __keyops_output_dirs.
- name: Check the output directories
  ansible.builtin.assert:
    that: __keyops_output_problems | length == 0
    fail_msg: "{{ __keyops_output_problems[:1] | join }}"  # the later directories default to the first
    quiet: true
  vars:
    __keyops_output_problems: "{{ __keyops_output_dirs | keyops.lifecycle.output_problems(ansible_inventory_sources | default([])) }}"
  run_once: true
  delegate_to: localhost
  become: false
