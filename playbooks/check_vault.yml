# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# See that the inventory's vault opens with the credential at hand, and change nothing:
#   ansible-playbook -i inventory keyops.lifecycle.check_vault
# The role schedule tries each job with it. A vault that was never made counts as an empty one with --check.
- name: See that the vault opens
  hosts: all:localhost
  gather_facts: false
  vars:
    __keyops_known_vaults: >-
      {{ [keyops_vault] if keyops_vault is defined
         else groups['all'] | map('extract', hostvars) | selectattr('keyops_vault', 'defined')
              | map(attribute='keyops_vault') | unique }}
  tasks:
    - name: Refuse mistakes in the inventory
      keyops.lifecycle.inventory_check:
        strict: true
      run_once: true
      when: keyops_strict | default(false) | bool

    - name: Look for a key that no vault has
      keyops.lifecycle.key_archive_info:
        vault: "{{ __keyops_known_vaults | first }}"
        keys:
          - key_id: "{{ '0' * 64 }}"
      run_once: true
      when: __keyops_known_vaults | length > 0

    - name: Say what was checked
      ansible.builtin.debug:
        msg: "{{ 'The vault can be read with this credential.' if __keyops_known_vaults else 'No host has keyops_vault, so nothing was checked.' }}"
      run_once: true

    - name: Warn of mistakes in the inventory
      keyops.lifecycle.inventory_check:
      run_once: true
      when: not (keyops_strict | default(false) | bool)
