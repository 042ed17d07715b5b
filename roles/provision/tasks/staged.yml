# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Move the complete files to their paths
  keyops.lifecycle.provisioned_keys:
    keys: "{{ __keyops_keys | selectattr('key', 'in', __keyops_provisioned.staged | intersect(__keyops_waiting | map(attribute='declared_key'))) | list }}"
    issuer: "{{ keyops_issuer }}"
    ahead: "{{ keyops_rotate_ahead }}"
    notifies: "{{ keyops_rotation_notify is defined }}"
    key_owner: "{{ keyops_key_owner }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
