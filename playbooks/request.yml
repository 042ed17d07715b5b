# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Ask for a host's archived keys:
#   ansible-playbook -i inventory keyops.lifecycle.request -e keyops_host=mail1 -e keyops_reason='disk failed'
# It asks for every key in keyops_keys that the host has lost; -e '{"keyops_request_places": ["/etc/keyops/mail.key"]}' for those of these
# places only. keyops_request_key_ids names other archived keys, keyops_request_keys keys and their new places
# ([{key_id, key, pin}]), and -e keyops_request_all=true -e keyops_key_owner=alice@example.com asks for every key that was
# ever archived for that owner.
# The request says that a key goes back to its place, and the agents see that; a key on a token (pkcs11:) with the PIN that
# keyops_keys has for it.
- name: See which host it is about
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Fail when no host is named, or an unknown one
      ansible.builtin.import_tasks: tasks/known_host.yml

- name: Ask for archived keys
  hosts: "{{ keyops_host | default('localhost') }}"
  gather_facts: false
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: true
      run_once: true
      when: keyops_strict | default(false) | bool

    - name: See that it is known why, and from which vault
      ansible.builtin.assert:
        that:
          - keyops_vault is defined
          - keyops_reason is defined
        fail_msg: Needed are keyops_vault and keyops_reason, which the agents decide by.
        quiet: true

    - name: Ask
      ansible.builtin.include_role:
        name: keyops.lifecycle.recovery
        tasks_from: request.yml

    - name: Summarize
      ansible.builtin.import_tasks: tasks/summary.yml
      vars:
        __keyops_summarized: [request]

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
