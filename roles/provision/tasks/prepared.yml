# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Compare with the policy
  ansible.builtin.import_tasks: policy.yml

- name: Prepare the tokens, and process the keys even if one of them fails
  block:
    - name: Create the missing tokens
      keyops.lifecycle.hsm_token:
        tokens: "{{ keyops_tokens }}"
        protected_keys: "{{ __keyops_keys | keyops.lifecycle.key_options('private_key_info') | map(attribute='key') }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_initialized_tokens
      when: keyops_tokens != []
  always:
    - name: Process the keys
      when: __keyops_initialized_tokens is not failed or __keyops_initialized_tokens.failed_tokens is defined
      block:
        - name: Skip the keys that were delivered
          ansible.builtin.include_role:
            name: keyops.lifecycle.deliver
            tasks_from: delivered.yml
          when: __keyops_delivers | bool

        - name: Process the keys
          ansible.builtin.import_tasks: keys.yml
