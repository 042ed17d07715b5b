# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the agent's directory
  ansible.builtin.file:
    path: "{{ keyops_agent_dir }}"
    state: directory
    mode: "0700"

- name: Generate the agent's keys
  keyops.lifecycle.private_key:
    keys: "{{ __keyops_agent_keys | keyops.lifecycle.key_options('private_key') }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    policy: null  # overrides module_defaults: an agent's keys are exempt

- name: Create their CSRs
  keyops.lifecycle.csr:
    keys: "{{ __keyops_agent_keys | keyops.lifecycle.key_options('csr') }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    policy: null  # overrides module_defaults: an agent's keys are exempt
