# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Only root may list another account's settings. Without sudo, the output is empty.
- name: List the settings of sudo for the account
  ansible.builtin.command:
    argv: [/bin/sh, -c, 'account=$(printenv SUDO_USER) && [ "$(id -u)" = 0 ] && LC_ALL=C sudo -n -l -U "$account"']
  become: true
  register: __keyops_sudo
  changed_when: false
  failed_when: false
  check_mode: false

- name: Check the settings of sudo
  keyops.lifecycle._check_sudo:
    stdout: "{{ __keyops_sudo.stdout | default('') }}"
    # Without pipelining, SSH uses a terminal, and the host's errors arrive as standard output.
    module_stderr: "{{ __keyops_sudo.module_stdout | default('') }}\n{{ __keyops_sudo.module_stderr | default('') }}"
    msg: "{{ __keyops_sudo.msg | default('') }}"
    rc: "{{ __keyops_sudo.rc | default('unknown') }}"

- name: Detect the package manager and Python
  ansible.builtin.setup:
    gather_subset: ["!all", "!min", pkg_mgr, python]  # not the environment, which may hold a credential
  when: ansible_facts.pkg_mgr is not defined or ansible_facts.python is not defined

- name: Fail if the package names are not known
  keyops.lifecycle._fail:
    failures:
      - msg: >-
          The package names are not known for this host's package manager ({{ ansible_facts.pkg_mgr }}), only for
          {{ __keyops_distributions | join(', ') }}. List the packages for cryptography and pycryptodomex in keyops_packages.
  when: keyops_packages is undefined and ansible_facts.pkg_mgr not in __keyops_distributions

- name: Install the packages, and explain a failure
  block:
    - name: Install the packages
      ansible.builtin.package:
        name: "{{ [__keyops_to_install, __keyops_disk_packages] | flatten }}"
        state: present
      become: true
  rescue:
    - name: Explain the failure
      keyops.lifecycle._fail:
        failures:
          - msg: >-
              {{ [__keyops_to_install, __keyops_disk_packages] | flatten | join(', ') }} cannot be installed:
              {{ ansible_failed_result.msg | default('see above') }}.
              {{ __keyops_distributions[ansible_facts.pkg_mgr].remedy | default('') }}
              To use other package names, set keyops_packages and keyops_token_packages.

# A host may have several Python installations, and Ansible may have discovered one that the packages are not for.
- name: Check that the modules' Python interpreter can import the libraries
  ansible.builtin.command:
    argv: ["{{ ansible_facts.python.executable }}", -c, import cryptography]
  register: __keyops_imported
  changed_when: false
  failed_when: false
  when: not ansible_check_mode

- name: Fail if the interpreter cannot import the libraries
  keyops.lifecycle._fail:
    failures:
      - msg: >-
          {{ ansible_facts.python.executable }}, which runs the modules on this host, cannot import the libraries that
          were installed. Set ansible_python_interpreter to the system's own Python (/usr/bin/python3) for this host.
  when: __keyops_imported.rc | default(0) != 0
