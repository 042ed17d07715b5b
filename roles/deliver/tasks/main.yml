# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Export the keys
  block:
    - name: Export the keys to their owners
      keyops.lifecycle.key_export:
        exports: "{{ keyops_exports }}"
        key_owner: "{{ keyops_key_owner }}"
        key_owners: "{{ __keyops_keys | selectattr('key_owner', 'defined') | list | items2dict(value_name='key_owner') }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
        _standalone: "{{ __keyops_standalone | default(omit) }}"
      register: __keyops_delivered
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_delivered.failed | default(false) and __keyops_delivered.changed | default(false)

    - name: Finish the exports that have succeeded
      ansible.builtin.import_tasks: finish.yml
      when: __keyops_delivered.withheld is defined

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
