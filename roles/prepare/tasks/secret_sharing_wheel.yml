# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Find out whether the host's inventory needs secret sharing
  keyops.lifecycle._host_needs:
  register: __keyops_needs

- name: Report that the host does without pycryptodomex
  keyops.lifecycle._report:
    msg: "{{ __keyops_sharing_absence }} To install its wheel, set keyops_wheels or keyops_package_index."
  when: not __keyops_tries_sharing_wheel | bool

- name: Install the wheel next to the system's cryptography
  when: __keyops_tries_sharing_wheel | bool
  block:
    - name: Install Python's module venv
      ansible.builtin.package:
        name: "{{ __keyops_venv_packages }}"
        state: present
      become: true
      when: __keyops_venv_packages | length > 0 and not __keyops_needs_environment | bool

    - name: Create the virtual environment
      ansible.builtin.import_tasks: venv.yml

    - name: Check whether the virtual environment has pycryptodomex
      ansible.builtin.command:
        argv: ["{{ keyops_token_python }}", -c, "{{ __keyops_sharing_probe }}"]
      register: __keyops_sharing_wheel
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Install the wheel of pycryptodomex
      ansible.builtin.include_tasks: wheels.yml
      vars:
        __keyops_pip_arguments: [--only-binary, pycryptodomex, "{{ __keyops_sharing_library }}"]
      when: __keyops_sharing_wheel.rc | default(1) != 0

    - name: Name the interpreter that has it
      keyops.lifecycle._warn:
        id: environment-not-used
        details:
          purpose: archive or recover keys
          python: "{{ keyops_token_python }}"
      when: not __keyops_names_environment | bool
  rescue:
    - name: Fail if the host needs it
      keyops.lifecycle._fail:
        failures:
          - msg: >-
              This host's keys cannot be archived without pycryptodomex. The package {{ __keyops_sharing_package }} did not provide it:
              {{ __keyops_sharing_attempt.msg | default('it is for another Python', true) }}.
              {{ __keyops_distributions[ansible_facts.pkg_mgr].remedy }}
              Its wheel was not installed either: {{ ansible_failed_result.msg | default('see above') }}
      when: __keyops_requires_sharing | bool

    - name: Otherwise warn
      keyops.lifecycle._warn:
        id: library-not-installed
        details:
          cause: "{{ __keyops_sharing_absence }} {{ ansible_failed_result.msg | default('') }}"
