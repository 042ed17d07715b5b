# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Generate, archive and certify the keys
  keyops.lifecycle._provision:
    resumes: "{{ __keyops_routine | default('') == 'provision' }}"
    inputs:
      options:
        keys: "{{ __keyops_keys }}"
        disks: "{{ __keyops_disks }}"
        issuer: "{{ keyops_issuer or omit }}"
        notify_tasks: "{{ keyops_rotation_notify | default(omit) }}"
        ahead: "{{ keyops_rotate_ahead }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        on_refusal: "{{ keyops_on_refusal }}"
        vouched_certificates: "{{ keyops_vouched_certificates }}"
        exports: >-
          {{ keyops_exports | keyops.lifecycle.exported_keys if keyops_exports | default([]) and keyops_remove_delivered | default(true) | bool else [] }}
        settling_time: "{{ keyops_settling_time | default(omit) }}"
      tokens: "{{ keyops_tokens }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_provisioned
