# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Archive the nonsigning keys that exist: ansible-playbook -i inventory keyops.lifecycle.archive
- name: Check the inventory
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    __keyops_prepared: >-
      {{ groups['all'] | map('extract', hostvars) | selectattr('keyops_keys', 'defined')
         | selectattr('keyops_recovery_groups', 'defined') | length > 0 }}
  tasks:
    # A mistyped name may be why; where there is something to do, the roles look for that.
    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
        hosts: "{{ groups['all'] }}"
      when: not (__keyops_prepared | bool)

    - name: Check that a host has keys and recovery groups
      ansible.builtin.assert:
        that: __keyops_prepared | bool
        fail_msg: >-
          No host has keyops_keys and keyops_recovery_groups. Define them in the inventory, or in its group_vars or host_vars.
        quiet: true

    - name: Fail when no host matches
      ansible.builtin.import_tasks: tasks/matching_hosts.yml

- name: Archive keys
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Run the role, and summarize even after a failure
      block:
        - name: Archive
          ansible.builtin.include_role:
            name: keyops.lifecycle.archive
          when: keyops_keys is defined
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: [archive]
