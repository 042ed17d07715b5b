# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true  # not run_once: each host must fail here, since later tasks use Ansible's own modules

# A fact, because the tasks that create the environment override the interpreter.
- name: Note whether the inventory names the virtual environment's interpreter
  ansible.builtin.set_fact:
    __keyops_names_environment: "{{ __keyops_runs_in_environment | bool and __keyops_module_python != keyops_system_python }}"

# If it can, no virtual environment is needed. That environment itself may not exist yet, and is probed later.
- name: Check whether the modules' Python interpreter can generate post-quantum keys
  ansible.builtin.command:
    argv: ["{{ __keyops_module_python }}", -c, "{{ __keyops_post_quantum_probe }}"]
  register: __keyops_module_probe
  changed_when: false
  failed_when: false
  check_mode: false
  when: keyops_post_quantum | bool and not __keyops_runs_in_environment | bool

- name: Prepare a host that needs only packages
  ansible.builtin.include_tasks: packages.yml
  vars:
    __keyops_to_install: "{{ __keyops_libraries }}"
  when: not __keyops_needs_environment | bool

- name: Provide secret sharing on such a host
  ansible.builtin.include_tasks: secret_sharing.yml
  when: not __keyops_needs_environment | bool

# This creates the Python environment in which the modules run on such a host, so it uses the system's Python.
- name: Prepare a host that needs a virtual environment
  ansible.builtin.include_tasks: environment.yml
  vars:
    ansible_python_interpreter: "{{ keyops_system_python }}"
  when: __keyops_needs_environment | bool

- name: Name the interpreter for post-quantum keys
  keyops.lifecycle._warn:
    id: environment-not-used
    details:
      purpose: use post-quantum keys
      python: "{{ keyops_token_python }}"
  when: __keyops_needs_new_cryptography | bool and not __keyops_runs_in_environment | bool

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
