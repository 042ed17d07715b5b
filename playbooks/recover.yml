# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Put approved keys back:
#   ansible-playbook -i inventory keyops.lifecycle.recover -e keyops_host=mail1 -e keyops_request_id=...
# Each key goes to the place that the request says, or, where that says none, to the place that this host archived it from
# last, if keyops_keys names that too: what the vault alone says is no place. It gets the passphrase, mode and owner that
# keyops_keys has for it there. keyops_recover_keys ([{key_id, key, ...}]) names keys and places otherwise.
# keyops_recover_into ({folder, passphrase, mode, owner, group}) puts all keys of the request, and all certificates that each
# had, into one folder.
- name: See which host it is about
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Fail when no host is named, or an unknown one
      ansible.builtin.import_tasks: tasks/known_host.yml

- name: Recover keys
  hosts: "{{ keyops_host | default('localhost') }}"
  gather_facts: false
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: true
      run_once: true
      when: keyops_strict | default(false) | bool

    - name: See that it is known what to recover
      ansible.builtin.assert:
        that:
          - keyops_vault is defined
          - keyops_request_id is defined
        fail_msg: Needed are keyops_vault and keyops_request_id.
        quiet: true

    - name: Run the role, and summarize even after a failure
      block:
        - name: Put the keys back
          ansible.builtin.include_role:
            name: keyops.lifecycle.recovery
            tasks_from: recover.yml
      always:
        - name: Summarize
          ansible.builtin.import_tasks: tasks/summary.yml
          vars:
            __keyops_summarized: [recover]

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
