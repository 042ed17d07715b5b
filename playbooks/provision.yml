# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Generate keys, archive the nonsigning ones, create CSRs and obtain certificates (docs/reference/certificates.md):
#   ansible-playbook -i inventory keyops.lifecycle.provision
- name: Check the inventory
  hosts: localhost
  connection: local
  gather_facts: false
  vars:
    __keyops_prepared: "{{ groups['all'] | map('extract', hostvars) | selectattr('keyops_keys', 'defined') | length > 0 }}"
  tasks:
    # A mistyped name may be why; where there is something to do, the roles look for that.
    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
        hosts: "{{ groups['all'] }}"
      when: not (__keyops_prepared | bool)

    - name: Check that a host has keys
      ansible.builtin.assert:
        that: __keyops_prepared | bool
        fail_msg: >-
          No host has keyops_keys. Define it in the inventory, or in its group_vars or host_vars; a collection's playbook does not read
          those of your playbook directory.
        quiet: true

    - name: Fail when no host matches
      ansible.builtin.import_tasks: tasks/matching_hosts.yml

- name: Provision keys
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  gather_facts: false
  tasks:
    - name: Run the role, and summarize even after a failure
      block:
        - name: Generate, archive and certify
          ansible.builtin.import_role:
            name: keyops.lifecycle.provision
            rolespec_validate: false  # a task for each host; the modules validate the same variables
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: [provision]
