# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuer
  ansible.builtin.include_tasks:
    file: ask_{{ 'local_authority' if keyops_asked.kind == 'authority' and 'host' not in keyops_asked.settings else keyops_asked.kind }}.yml

- name: Install the certificates
  when: keyops_asked.kind != 'pki' or keyops_issued.results is defined
  block:
    - name: Put the certificates beside their keys
      keyops.lifecycle.key_certificate:
        keys: "{{ keyops_wanted if keyops_asked.kind == 'tasks' else keyops_wanted | zip(keyops_issued.results) | map('combine') | selectattr('issued') }}"
        vault: "{{ keyops_vault | default(omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
      register: keyops_installed
      vars:
        keyops_wanted: "{{ keyops_uncertified | map('first') | list }}"
  always:
    - name: Note which keys were certified
      ansible.builtin.set_fact:
        keyops_certified: >-
          {{ keyops_certified | default([]) + keyops_installed.results | default([]) | selectattr('changed') | map(attribute='key') | list }}
      # The recap ignores the changes of a failed task.
      changed_when: keyops_installed is failed and keyops_installed is changed
