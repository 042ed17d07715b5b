# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: See which keys are due
  keyops.lifecycle.key_rotation_info:
    keys: "{{ __keyops_rotation_keys }}"
    key_ids: "{{ keyops_rotate_key_ids }}"
    before: "{{ keyops_rotate_before | default(omit) }}"
    ahead: "{{ keyops_rotate_ahead }}"
    keep: "{{ keyops_rotate_keep | default(omit) }}"
    vault: "{{ keyops_vault | default(omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_rotation
  when: __keyops_rotation_keys | length > 0

- name: See that each ID of keyops_rotate_key_ids exists
  ansible.builtin.include_tasks: key_ids.yml
  when: false in (keyops_rotation.key_ids | default({})).values()

- name: Say which keys are due, and why
  ansible.builtin.debug:
    msg: "{{ __keyops_due | items2dict('key', 'reasons') }}"
  vars:
    __keyops_due: "{{ keyops_rotation.results | default([]) | selectattr('state', 'eq', 'due') }}"
  when: __keyops_due | length > 0
