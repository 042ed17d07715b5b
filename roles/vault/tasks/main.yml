# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Validate the backend, the prefix and the agent IDs
  ansible.builtin.assert:
    that:
      - keyops_vault_admin.backend | default('sqlite') == 'openbao'
      - keyops_vault_prefix is match('[a-z0-9][a-z0-9-]{0,63}$')
      - ids | reject('match', '[0-9a-f]{64}$') | list == []
    fail_msg: >-
      keyops_vault_admin must have backend openbao, keyops_vault_prefix may contain only lower-case letters, digits and '-', and agent IDs
      must be 64 hexadecimal digits.
    quiet: true
  vars:
    ids: "{{ keyops_vault_agents | map(attribute='agent_id') | list + __keyops_vault_removed_agents }}"

- name: Validate keyops_vault_pki_roles
  ansible.builtin.assert:
    that:
      - keyops_vault_pki_roles.keys() | difference(__keyops_vault_duties) | length == 0
      - keyops_vault_pki_roles.values() | flatten | reject('match', word ~ '(/' ~ word ~ ')+$') | length == 0
    fail_msg: >-
      keyops_vault_pki_roles must map duties from keyops_vault_duties to lists of MOUNT/ROLE, such as pki/mail for the role mail of the PKI engine at pki.
    quiet: true
  vars:
    word: "[A-Za-z0-9_-][A-Za-z0-9_.-]*"

- name: Ensure that the server writes an audit log
  ansible.builtin.import_tasks: audit.yml
  when: keyops_vault_audit | bool

- name: Configure the secrets engine
  ansible.builtin.import_tasks: engine.yml

- name: Configure the permissions of each duty
  ansible.builtin.import_tasks: duties.yml

- name: Show the agents' AppRoles
  keyops.lifecycle._report:
    msg: "{{ lines }}"
  vars:
    lines: >-
      {{ keyops_vault_agents | map(attribute='name') | zip(keyops_vault_agents | map(attribute='agent_id'))
         | map('join', ': ' ~ keyops_vault_prefix ~ '-agent-') }}
  when: keyops_vault_agents | length > 0

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
