# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Merge the statements that agents have signed in a copy of the vault, or what a restored backup lacks (docs/reference/playbooks.md):
#   ansible-playbook -i inventory keyops.lifecycle.merge -e keyops_vault_copy=/srv/keyops/returned.db
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Merge the statements that agents have signed
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    keyops_recovery_groups: "{{ __keyops_groups_of_hosts }}"
  vars_files: [vars/inventory_dir.yml, vars/recovery_groups.yml]
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: "{{ keyops_strict | default(false, true) }}"
        only_if_strict: true
      run_once: true

    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - keyops_vault_copy | default('') != '' or keyops_accept_rollback | default('') != ''
            or keyops_accept_new_vault | default('') != '' or keyops_dismiss_bans | default('') != ''
        fail_msg: Set keyops_vault_copy (a newer copy of the vault, or a deposit), keyops_accept_rollback or keyops_accept_new_vault.
        quiet: true

    - name: Merge the signed statements from the copy
      keyops.lifecycle.vault_merge:
        vault: >-
          {{ keyops_officer_vault if keyops_officer_vault is defined and keyops_vault_of is not defined
             else lookup('keyops.lifecycle.vault', 'migrator', hosts=groups['all']) }}
        copy: "{{ keyops_vault_copy | default(omit) }}"
        accept_rollback: "{{ keyops_accept_rollback | default(omit) }}"
        accept_new_vault: "{{ keyops_accept_new_vault | default(omit) }}"
        dismiss_bans: "{{ keyops_dismiss_bans | default(omit, true) }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
      register: __keyops_merged

    - name: List what was restored, and what was not
      keyops.lifecycle._report:
        msg: "{{ __keyops_merged.summary }}"
      when: __keyops_merged.summary | length > 0

    - name: Show whose statements are new
      keyops.lifecycle._report:
        msg: >-
          {{ __keyops_merged.results | map(attribute='statements') | sum }} statement(s) {{ 'would be' if ansible_check_mode else 'are' }}
          new in the vault, signed by:
          {{ __keyops_merged.results | map(attribute='agent') | join(', ') or 'nobody' }}.
      when: keyops_vault_copy | default('') != ''

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)

    - name: Fail if a statement was not merged
      ansible.builtin.fail:
        msg: "{{ __keyops_merged.left | join(' ') }}"
      when: __keyops_merged.left | length > 0
