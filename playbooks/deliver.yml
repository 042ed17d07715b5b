# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Deliver keys to their owners, and remove them from the enrolment station where they were generated:
#   ansible-playbook -i inventory keyops.lifecycle.deliver
- name: Check the inventory
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    __keyops_prepared: "{{ groups['all'] | map('extract', hostvars) | selectattr('keyops_exports', 'defined') | length > 0 }}"
  tasks:
    # A mistyped name may be why; where there is something to do, the roles look for that.
    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
        hosts: "{{ groups['all'] }}"
      when: not (__keyops_prepared | bool)

    - name: Check that a host has exports
      ansible.builtin.assert:
        that: __keyops_prepared | bool
        fail_msg: >-
          No host has keyops_exports. Define it in the inventory, or in its group_vars or host_vars; a collection's playbook does not read
          those of your playbook directory.
        quiet: true

    - name: Fail when no host matches
      ansible.builtin.import_tasks: tasks/matching_hosts.yml

- name: Deliver keys
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Run the role, and summarize even after a failure
      block:
        - name: Export the keys, then remove them
          ansible.builtin.include_role:
            name: keyops.lifecycle.deliver
          when: keyops_exports is defined
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: [deliver]
