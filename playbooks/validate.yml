# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Check the inventory without hosts, the vault or secrets, as for a merge request (docs/reference/playbooks.md):
#   ansible-playbook -i inventory keyops.lifecycle.validate
- name: Require localhost within the limit
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars: &controller
    __keyops_runs_on: controller
    ansible_connection: local
    ansible_become: false
    # Ansible evaluates these for every task, even for one that needs no connection.
    ansible_user: ""
    ansible_ssh_user: ""
    ansible_password: ""
    ansible_ssh_pass: ""
    ansible_become_password: ""
    ansible_become_pass: ""
    ansible_private_key_file: ""
    ansible_ssh_private_key_file: ""
    ansible_ssh_common_args: ""
    ansible_ssh_extra_args: ""
    ansible_host: localhost

- name: Validate the inventory
  hosts: localhost
  gather_facts: false
  vars: *controller
  tasks:
    - name: Check the variables of every host
      keyops.lifecycle._validate_inventory:
      register: __keyops_validated

    - name: Show the result
      keyops.lifecycle._report:
        msg: >-
          {{ ['Mistakes:' if __keyops_validated.mistakes else 'No mistake was found.'] + __keyops_validated.mistakes
             + ['Not checked:'] + __keyops_validated.unchecked }}

    - name: Fail if there is a mistake
      keyops.lifecycle._fail:
        failures:
          - msg: The inventory has {{ __keyops_validated.mistakes | length }} mistake(s). Correct those that are listed above.
            error_class: InventoryMistake
      when: __keyops_validated.mistakes | length > 0
