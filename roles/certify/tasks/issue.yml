# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuer
  ansible.builtin.include_tasks:
    file: ask_{{ 'local_authority' if __keyops_asked.kind == 'authority' and 'host' not in __keyops_asked.settings else __keyops_asked.kind }}.yml

- name: Finish
  block:
    - name: Install the certificates
      when: __keyops_asked.kind not in ['acme', 'pki'] or __keyops_issued.results is defined
      block:
        - name: Put the certificates beside their keys
          keyops.lifecycle.key_certificate:
            keys: >-
              {{ __keyops_wanted if __keyops_asked.kind == 'tasks'
                 else __keyops_wanted | zip(__keyops_issued.results) | map('combine') | selectattr('issued') }}
            vault: "{{ keyops_vault | default(omit) }}"
            policy: "{{ keyops_policy | default(omit) }}"
            state_dir: "{{ keyops_state_dir | default(omit) }}"
          register: __keyops_installed
          vars:
            __keyops_wanted: "{{ __keyops_uncertified | map('first') | list }}"
      always:
        - name: Note which keys were certified
          ansible.builtin.set_fact:
            __keyops_certified: >-
              {{ __keyops_certified | default([]) + __keyops_installed.results | default([]) | selectattr('changed') | map(attribute='key') | list }}
          # The recap ignores the changes of a failed task.
          changed_when: __keyops_installed is failed and __keyops_installed is changed
  always:
    - name: Withdraw the ACME challenges
      ansible.builtin.include_tasks: acme_challenges.yml
      vars:
        __keyops_challenge_state: absent
      when: __keyops_asked.kind == 'acme' and __keyops_challenges | length > 0
