# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Create the SQLite vault that keyops_vault names, unless it exists:
#   ansible-playbook -i inventory keyops.lifecycle.vault
# Or prepare a vault server for the archive, or see what would change (--check --diff):
#   ansible-playbook -i inventory keyops.lifecycle.vault -e @administrator.yml
# administrator.yml has keyops_vault_admin, the server and an administrator's credential. The agents are those of all
# hosts' keyops_recovery_groups.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Prepare the vault
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    keyops_recovery_groups: "{{ __keyops_groups_of_hosts }}"
  vars_files: [vars/inventory_dir.yml, vars/recovery_groups.yml]
  tasks:
    - name: Check the required variables
      ansible.builtin.assert:
        that:
          - keyops_vault_admin is defined or lookup('keyops.lifecycle.vault', 'archiver', hosts=groups['all'], default={}) | length > 0
          - keyops_vault_admin is not defined or keyops_vault_agents is defined or keyops_recovery_groups | length > 0
        fail_msg: >-
          Set keyops_vault_admin (the server and an administrator's credential), and either keyops_vault_agents or, for at least one host,
          keyops_recovery_groups. For a SQLite vault, set only keyops_vault.
        quiet: true

    - name: Create the SQLite vault
      keyops.lifecycle._create_vault:
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', hosts=groups['all']) }}"
      register: __keyops_vault_file
      when: keyops_vault_admin is not defined

    - name: Show where the vault is
      keyops.lifecycle._report:
        msg: >-
          {{ 'A vault already exists' if __keyops_vault_file is not changed
             else 'A new, empty vault would be created' if ansible_check_mode else 'A new, empty vault was created' }} at {{ __keyops_vault_file.path }}.
      when: keyops_vault_admin is not defined

    - name: Configure the server
      ansible.builtin.include_role:
        name: keyops.lifecycle.vault
      when: keyops_vault_admin is defined

    - name: Summarize the changes
      keyops.lifecycle._report:
        msg: "{{ [headline, changes[:10], 'and %d more' % (changes | length - 10) if changes | length > 10 else []] | flatten }}"
      vars:
        settings: "{{ __keyops_vault_audited.results | default([]) + __keyops_vault_engine.results + __keyops_vault_duties_result.results }}"
        changes: "{{ settings | selectattr('changed') | map(attribute='path') | list }}"
        headline: >-
          {{ changes | length }} of {{ settings | length }} server settings {{ 'would change' if ansible_check_mode else 'changed' }}.
      when: keyops_vault_admin is defined
