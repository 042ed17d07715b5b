# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Bring the services up to date
  ansible.builtin.import_tasks: update.yml

- name: Fail if a list cannot be read
  keyops.lifecycle._fail:
    failures: "{{ query('keyops.lifecycle._unreadable_lists') }}"
  when: query('keyops.lifecycle._unreadable_lists') != []

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
