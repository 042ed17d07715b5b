# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Before any host is asked: whether the folder __keyops_audit_folder can take the outcome, or the report.
- name: See that a folder to write to exists
  ansible.builtin.assert:
    that: (__keyops_audit_folder | default('', true)).startswith('/')
    fail_msg: >-
      {{ ('%s is no absolute path' | format(__keyops_audit_folder)) if __keyops_audit_folder
         else 'The inventory is no file, so there is no folder beside it' }}. Set {{ __keyops_audit_option }} to the absolute path
      of a folder on the controller.
    quiet: true
  run_once: true
  delegate_to: localhost
  become: false

- name: See that Ansible does not read it as an inventory
  ansible.builtin.assert:
    that: (__keyops_audit_read_by_ansible | default('', true)) == ''
    fail_msg: >-
      {{ __keyops_audit_folder }} lies in {{ __keyops_audit_read_by_ansible }}, which is a folder of inventories: Ansible would read
      every file in it as one. Set {{ __keyops_audit_option }} to a folder outside of it.
    quiet: true
  run_once: true
  delegate_to: localhost
  become: false
