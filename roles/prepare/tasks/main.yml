# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Prepare a host without tokens
  ansible.builtin.include_tasks: packages.yml
  vars:
    __keyops_to_install: "{{ __keyops_libraries }}"
  when: not keyops_has_tokens | bool

# This creates the Python environment in which the modules run on such a host, so it uses the system's Python.
- name: Prepare a host with tokens
  ansible.builtin.include_tasks: tokens.yml
  vars:
    ansible_python_interpreter: "{{ keyops_system_python }}"
  when: keyops_has_tokens | bool

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
