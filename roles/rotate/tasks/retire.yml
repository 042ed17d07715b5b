# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Remove the old keys whose retention period has passed
  keyops.lifecycle.private_key:
    keys: "{{ keyops_rotation.results | keyops.lifecycle.retired_keys(__keyops_rotation_keys) }}"
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault: "{{ keyops_vault | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_removed
