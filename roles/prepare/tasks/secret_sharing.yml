# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Check whether pycryptodomex is installed
  ansible.builtin.command:
    argv:
      - "{{ keyops_token_python if __keyops_needs_environment | bool else ansible_facts.python.executable }}"
      - -c
      - "{{ __keyops_sharing_probe }}"
  register: __keyops_sharing_before
  changed_when: false
  failed_when: false
  check_mode: false

- name: Install pycryptodomex
  when: __keyops_sharing_before.rc | default(1) != 0
  block:
    - name: Try the distribution's package
      ansible.builtin.package:
        name: "{{ __keyops_sharing_package }}"
        state: present
      become: true
      register: __keyops_sharing_attempt
      failed_when: false
      when: keyops_packages is not defined

    - name: Check whether the package has provided it
      ansible.builtin.command:
        argv: ["{{ ansible_facts.python.executable }}", -c, "{{ __keyops_sharing_probe }}"]
      register: __keyops_sharing_after
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Fall back to its wheel
      ansible.builtin.include_tasks: secret_sharing_wheel.yml
      when:
        - __keyops_sharing_after.rc | default(1) != 0
        - not (ansible_check_mode and __keyops_sharing_attempt.changed | default(false))
