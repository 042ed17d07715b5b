# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Have certificates issued
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
  vars:
    keyops_certify_keys: "{{ __keyops_present_keys }}"

- name: Put new certificates into the records of their keys
  ansible.builtin.include_role:
    name: keyops.lifecycle.archive
    tasks_from: archive.yml
  when:
    - keyops_recovery_groups | length > 0 and not ansible_check_mode
    - __keyops_certificates.results | default([]) | selectattr('changed') | length > 0

- name: Stop where a key is lost
  ansible.builtin.fail:
    msg: "{{ __keyops_generated.msg }}"
  when: __keyops_generated.error_class | default('') == 'KeyLost'
