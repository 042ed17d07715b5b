# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create a directory for the wheels
  ansible.builtin.file:
    path: "{{ __keyops_wheels_on_host }}"
    state: directory
    mode: "0755"
  become: true
  when: keyops_wheels | default('') != ''

# For a host that cannot reach a package index.
- name: Copy the wheels to the host
  ansible.builtin.copy:
    src: "{{ keyops_wheels | keyops.lifecycle.controller_path(ansible_search_path) }}/"
    dest: "{{ __keyops_wheels_on_host }}"
    mode: "0644"
    directory_mode: "0755"
  become: true
  when: keyops_wheels | default('') != ''

- name: Install them into the virtual environment
  ansible.builtin.command:
    argv: "{{ __keyops_with_public_umask + [keyops_token_python, '-m', 'pip', 'install', '--quiet'] + __keyops_source + __keyops_pip_arguments }}"
  become: true
  register: __keyops_pip
  changed_when: __keyops_pip.rc | default(1) == 0
  failed_when: false
  vars:
    __keyops_source: >-
      {{ ['--no-index', '--find-links', __keyops_wheels_on_host] if keyops_wheels | default('') != ''
         else ['--index-url', keyops_package_index] if keyops_package_index is defined else [] }}

# The last line of pip's output is the same for a missing release and for an unreachable index.
- name: Explain a failure of pip
  when: not ansible_check_mode and __keyops_pip.rc | default(1) != 0
  vars:
    __keyops_pip_failure: >-
      pip install {{ __keyops_pip_arguments | join(' ') }} has failed:
      {{ 'the host cannot reach its package index' if __keyops_pip.stderr | default('') is search('Retrying|Could not fetch URL')
         else __keyops_pip.stderr_lines | default([]) | select | reject('search', 'notice|WARNING') | list | last | default(__keyops_pip.msg) }}.
      Set keyops_package_index to an index that the host can reach, or keyops_wheels to a directory on the controller with
      the wheels for the host's Python, including their dependencies.
  block:
    - name: Fail without the library
      keyops.lifecycle._fail:
        failures:
          - msg: "{{ __keyops_pip_failure }}"
      when: not __keyops_pip_may_fail | default(false) | bool

    - name: Warn that the library is still missing
      keyops.lifecycle._warn:
        id: library-not-installed
        details:
          cause: "{{ __keyops_pip_failure }}"

- name: Report the installation that check mode has skipped
  ansible.builtin.debug:
    msg: "Would run pip install {{ __keyops_pip_arguments | join(' ') }}"
  changed_when: true
  when: ansible_check_mode
