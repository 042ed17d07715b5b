# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

---
# Replace a departing agent with their successor in all archive records:
#   ansible-playbook -i inventory keyops.lifecycle.complete_handover -e keyops_agent=anna
# Or record the new agents of a recovery group, once its new shares are verified. With --check it shows the group ID:
#   ansible-playbook -i inventory keyops.lifecycle.complete_handover -e keyops_group=office
# keyops_recovery_groups must already list the successor or the new agents. A vault server requires the duty migrator.
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_runs_on: controller

- name: Complete a handover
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
          - query('ansible.builtin.varnames', '^keyops_vault$') | length > 0
          - keyops_recovery_groups | length > 0
          - keyops_agent is defined or keyops_group | default('') != ''
        fail_msg: >-
          Set keyops_vault, keyops_recovery_groups (with the successor) for at least one host, and either keyops_agent (the departing agent)
          or keyops_group (a group that has new shares).
        quiet: true

    - name: Update the agents in the archive records
      keyops.lifecycle.handover_completion:
        vault: "{{ lookup('keyops.lifecycle.vault', 'migrator') }}"
        agent: "{{ omit if keyops_group | default('') != '' else keyops_agent }}"
        group: "{{ keyops_group | default(omit, true) }}"
        recovery_groups: "{{ keyops_recovery_groups }}"
        minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
      register: __keyops_completed

    - name: List the keys
      ansible.builtin.debug:
        msg: "{{ __keyops_completed.summary }}"
      when: __keyops_completed.summary | length > 0

    - name: Show the result
      ansible.builtin.debug:
        msg: >-
          {{ __keyops_count ~ ' record(s) ' ~ ('would have ' if ansible_check_mode else 'have ') ~ __keyops_new
             ~ '. Access is not revoked: the old shares in an old copy of the vault can still recover '
             ~ 'these keys.' if __keyops_count | int > 0
             else 'Nothing was completed.' if __keyops_completed.results
             else 'There was nothing left to do: all records have ' ~ __keyops_new ~ '.'
          }}{{ ' Rotate the keys of ' ~ __keyops_owners | join(', ') ~ ' to protect new data.' if __keyops_owners else ''
          }}{{ ' The group ID is ' ~ __keyops_completed.group_id ~ '.' if keyops_group | default('') != '' else '' }}
      vars:
        __keyops_count: "{{ __keyops_completed.results | selectattr('state', 'equalto', 'completed') | length }}"
        __keyops_new: "{{ 'the new agents of ' ~ keyops_group if keyops_group | default('') != '' else 'the successor of ' ~ keyops_agent }}"
        __keyops_owners: "{{ __keyops_completed.results | selectattr('changed') | map(attribute='key_owner') | unique | sort }}"

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
