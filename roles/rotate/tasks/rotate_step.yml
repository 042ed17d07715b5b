# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Rotate the keys that are due
  keyops.lifecycle._rotate:
    resumes: "{{ __keyops_routine | default('') == 'rotate' }}"
    inputs:
      options:
        keys: "{{ __keyops_keys }}"
        disks: "{{ __keyops_disks }}"
        issuer: "{{ keyops_issuer or omit }}"
        only: "{{ keyops_rotate_only }}"
        key_ids: "{{ keyops_rotate_key_ids }}"
        before: "{{ keyops_rotate_before | default(omit, true) }}"
        renew_before: "{{ keyops_renew_before | default(omit, true) }}"
        ahead: "{{ keyops_rotate_ahead }}"
        keep: "{{ keyops_rotate_keep | default(omit) }}"
        compromised: "{{ __keyops_stolen | default([]) }}"
        exports: "{{ keyops_exports | keyops.lifecycle.exported_keys if keyops_exports else [] }}"
        key_owner: "{{ keyops_key_owner }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold }}"
        on_refusal: "{{ keyops_on_refusal }}"
        vouched_certificates: "{{ keyops_vouched_certificates }}"
        notify_tasks: "{{ keyops_rotation_notify | default(omit) }}"
        settling_time: "{{ keyops_settling_time | default(omit) }}"
      defers_shared_keys: "{{ __keyops_defers_shared_keys | default(false) }}"
      earlier_result: "{{ __keyops_batch_result | default(omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_rotation
