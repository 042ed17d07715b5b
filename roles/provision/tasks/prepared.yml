# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Compare with the policy
  ansible.builtin.import_tasks: policy.yml

- name: Create the missing tokens
  keyops.lifecycle.hsm_token:
    tokens: "{{ keyops_tokens }}"
    protected_keys: "{{ keyops_keys | keyops.lifecycle.key_options('private_key_info') | map(attribute='key') }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_initialized_tokens
  when: keyops_tokens != []

- name: Skip the keys that were delivered
  ansible.builtin.include_role:
    name: keyops.lifecycle.deliver
    tasks_from: delivered.yml
  when: __keyops_delivers | bool

- name: Process the keys
  ansible.builtin.import_tasks: keys.yml
