# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Check, before any host is contacted, that the audit's result or report can be written to __keyops_audit_folder.
- name: Require an absolute path for the output directory
  ansible.builtin.assert:
    that: (__keyops_audit_folder | default('', true)).startswith('/')
    fail_msg: >-
      {{ ('%s is not an absolute path' | format(__keyops_audit_folder)) if __keyops_audit_folder
         else 'The inventory is not a file, so there is no default directory' }}. Set {{ __keyops_audit_option }} to the absolute path
      of a directory on the controller.
    quiet: true
  run_once: true
  delegate_to: localhost
  become: false

- name: Check that the output directory is outside the inventory
  ansible.builtin.assert:
    that: (__keyops_audit_read_by_ansible | default('', true)) == ''
    fail_msg: >-
      {{ __keyops_audit_folder }} is inside the inventory directory {{ __keyops_audit_read_by_ansible }}, where Ansible reads every file as
      an inventory. Set {{ __keyops_audit_option }} to a directory outside it.
    quiet: true
  run_once: true
  delegate_to: localhost
  become: false
