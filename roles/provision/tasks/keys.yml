# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Generate, archive and certify the keys
  keyops.lifecycle.provisioned_keys:
    keys: "{{ __keyops_wanted }}"
    disks: "{{ __keyops_disks }}"
    issuer: "{{ keyops_issuer }}"
    notifies: "{{ keyops_rotation_notify is defined }}"
    ahead: "{{ keyops_rotate_ahead }}"
    predecessors: true
    key_owner: "{{ keyops_key_owner }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    minimum_threshold: "{{ keyops_minimum_threshold }}"
    on_refusal: "{{ keyops_on_refusal }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_provisioned
  # A lost key fails the host at the end of rest.yml, where the message is not buried in the results.
  failed_when: __keyops_provisioned is failed and __keyops_provisioned.error_class | default('') != 'KeyLost'
  when: __keyops_keys != [] or __keyops_disks != []  # the module refuses a value that is not a list
