# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Make the host match its keys
  keyops.lifecycle._apply:
    resumes: "{{ __keyops_routine | default('') == 'apply' }}"
    inputs:
      options:
        keys: "{{ __keyops_keys }}"
        disks: "{{ __keyops_disks }}"
        issuer: "{{ keyops_issuer or omit }}"
        ahead: "{{ keyops_rotate_ahead }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        on_refusal: "{{ keyops_on_refusal }}"
        vouched_certificates: "{{ keyops_vouched_certificates }}"
        only: "{{ keyops_rotate_only }}"
        key_ids: "{{ keyops_rotate_key_ids }}"
        before: "{{ keyops_rotate_before | default(omit, true) }}"
        renew_before: "{{ keyops_renew_before | default(omit, true) }}"
        keep: "{{ keyops_rotate_keep | default(omit) }}"
        exports: "{{ keyops_exports | keyops.lifecycle.exported_keys if keyops_exports else [] }}"
        keeps_delivered: "{{ not keyops_remove_delivered | default(true) | bool }}"
        notify_tasks: "{{ keyops_rotation_notify | default(omit) }}"
        settling_time: "{{ keyops_settling_time | default(omit) }}"
      tokens: "{{ keyops_tokens }}"
      defers_shared_keys: "{{ __keyops_defers_shared_keys | default(false) }}"
      recovers: "{{ keyops_apply_recover | bool }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_provisioned
