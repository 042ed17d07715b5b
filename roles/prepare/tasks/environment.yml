# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Install what the modules and the virtual environment need
  ansible.builtin.include_tasks: packages.yml
  vars:
    __keyops_to_install: "{{ (__keyops_libraries + __keyops_environment_packages) | unique }}"

- name: Create the virtual environment
  ansible.builtin.import_tasks: venv.yml

- name: Provide secret sharing
  ansible.builtin.include_tasks: secret_sharing.yml

# This is only a probe: its error decides whether the next task installs anything.
- name: Check whether python-pkcs11 is installed
  ansible.builtin.command:
    argv: ["{{ keyops_token_python }}", -c, import pkcs11]
  register: __keyops_pkcs11
  changed_when: false
  failed_when: false
  check_mode: false
  when: __keyops_needs_pkcs11 | bool

- name: Install python-pkcs11
  ansible.builtin.include_tasks: wheels.yml
  vars:
    __keyops_pip_arguments: "{{ [keyops_token_libraries] | flatten }}"
    # A play that has not asked for the library may install it in a later task.
    __keyops_pip_may_fail: "{{ not keyops_has_tokens | bool }}"
  when: __keyops_needs_pkcs11 | bool and __keyops_pkcs11.rc | default(1) != 0

- name: Install cryptography for post-quantum keys
  ansible.builtin.include_tasks: post_quantum.yml
  when: keyops_post_quantum | bool
