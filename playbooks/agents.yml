# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Apply the inventory's recovery groups to the archive, and exchange letters with the agents (docs/reference/agents.md):
#   ansible-playbook -i inventory keyops.lifecycle.agents
# Repeat it whenever replies have arrived. It fails while a reply is outstanding. No host is contacted.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Apply the recovery groups of the inventory
  hosts: localhost
  connection: local
  gather_facts: false
  vars_files: [vars/samples.yml, vars/inventory_dir.yml, vars/recovery_groups.yml]
  tasks:
    - name: Read the inventory
      ansible.builtin.import_tasks: tasks/sample_hosts.yml

    - name: Read replies, complete changes and write letters
      keyops.lifecycle.recovery_agents:
        vault: >-
          {{ keyops_officer_vault if keyops_officer_vault is defined and keyops_vault_of is not defined
             else lookup('keyops.lifecycle.vault', 'migrator', hosts=__keyops_samples.vault) }}
        destroyer_vault: >-
          {{ omit if keyops_destroyer_vault is not defined
             else lookup('keyops.lifecycle.vault', 'destroyer') if keyops_vault_of is defined else keyops_destroyer_vault }}
        recovery_groups: "{{ __keyops_all_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
        letters_dir: "{{ keyops_letters_dir | default(omit) }}"
        proof_sample: "{{ keyops_proof_sample | default('') | string | default(omit, true) }}"
        unfreeze: "{{ keyops_unfreeze | default(omit) }}"
        write_off: "{{ keyops_write_off | default(omit, true) }}"
        reason: "{{ keyops_reason | default(omit) }}"
        expected_heads: "{{ keyops_expected_heads | default([]) | rejectattr('digest', 'in', keyops_known_lost_heads | default([], true)) }}"
      register: __keyops_agents

    - name: Show the progress
      keyops.lifecycle._report:
        msg: "{{ __keyops_agents.lines }}"

    - name: Write deposits that are out of date
      keyops.lifecycle.escrow_deposit:
        vault: >-
          {{ keyops_officer_vault if keyops_officer_vault is defined and keyops_vault_of is not defined
             else lookup('keyops.lifecycle.vault', 'migrator', hosts=__keyops_samples.vault) }}
        recovery_groups: "{{ __keyops_all_groups }}"
        group: "{{ item.key }}"
        dest: "{{ item.value }}"
        signing_key: "{{ keyops_deposit_key }}"
        signing_key_passphrase: "{{ keyops_deposit_passphrase | default(omit, true) }}"
      loop: "{{ keyops_deposits | default({}, true) | dict2items }}"
      loop_control:
        label: "{{ item.value }}; if changed, hand it to {{ item.key }}"

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      when: not (keyops_strict | default(false) | bool)

    - name: Fail until the vault and the inventory agree
      ansible.builtin.fail:
        msg: >-
          {{ 'Check mode: no letter was written. ' if ansible_check_mode else '' -}}
          {{ (('A real run would wait for ' if ansible_check_mode else 'Waiting for ')
              ~ __keyops_awaited | map(attribute='agent') | unique | join(', ') ~ '. ') if __keyops_awaited else '' -}}
          {{ 'Solve the problems above. ' if __keyops_agents.problems else '' -}}
          Run this playbook {{ 'without --check' if ansible_check_mode else 'again' }} to continue.
      vars:
        __keyops_awaited: "{{ __keyops_agents.results | rejectattr('optional') | list }}"
      when: not __keyops_agents.converged
