# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true
  vars:  # no host is contacted, so the run need not have the first host's password
    ansible_become: false
    ansible_become_password: ""

- name: Apply
  ansible.builtin.import_tasks: keys.yml

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
  vars:  # no host is contacted, so the run need not have the first host's password
    ansible_become: false
    ansible_become_password: ""
