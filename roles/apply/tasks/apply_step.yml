# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The action reads the role's other variables itself (plugins/plugin_utils/_roles/routines/apply_inputs.py).
- name: Make the host match its keys
  keyops.lifecycle._apply:
    resumes: "{{ __keyops_routine | default('') == 'apply' }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_provisioned
