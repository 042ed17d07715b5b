# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Certify, and tell the services even if some certificates were refused
  block:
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
  always:
    - name: Bring the services up to date
      ansible.builtin.include_role:
        name: keyops.lifecycle.services
        tasks_from: update.yml
      vars:
        __keyops_changed_keys: >-
          {{ __keyops_generated.results | default([]) | selectattr('action', 'eq', 'replaced') | map(attribute='key') | list
             + (__keyops_certificates.results | default([]) | selectattr('changed') | map(attribute='key') | list if ansible_check_mode else []) }}
      when: keyops_keys | keyops.lifecycle.key_options('key_services', none, keyops_rotation_notify is defined) | length > 0

- name: Stop where a key is lost
  ansible.builtin.fail:
    msg: "{{ __keyops_generated.msg }}"
  when: __keyops_generated.error_class | default('') == 'KeyLost'
