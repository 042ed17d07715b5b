# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the issuer
  ansible.builtin.include_tasks: ask_{{ __keyops_current_issuer.kind }}.yml

- name: Finish
  block:
    - name: Install the certificates
      when: __keyops_obtained | length > 0
      vars:
        __keyops_obtained: >-
          {{ __keyops_uncertified | map('first') | list if __keyops_current_issuer.kind == 'tasks'
             else __keyops_uncertified | map('first') | zip(__keyops_issued.results | default([])) | map('combine') | selectattr('issued') | list }}
      block:
        - name: Validate and install the certificates
          keyops.lifecycle.provisioned_keys:
            certify: "{{ __keyops_obtained }}"
            archive: "{{ __keyops_recorded_keys | default([]) | selectattr('key', 'in', dict.fromkeys(__keyops_obtained | map(attribute='key'))) }}"
            key_owner: "{{ keyops_key_owner | default(inventory_hostname) }}"
            recovery_groups: "{{ keyops_recovery_groups if __keyops_recorded_keys is defined else omit }}"
            minimum_threshold: "{{ keyops_minimum_threshold | default(omit) }}"
            on_refusal: "{{ keyops_on_refusal | default(omit) }}"
            vault: "{{ keyops_vault | default(omit) }}"
            policy: "{{ keyops_policy | default(omit) }}"
            state_dir: "{{ keyops_state_dir | default(omit) }}"
          register: __keyops_installed
      always:
        - name: Note which keys were certified
          ansible.builtin.set_fact:
            __keyops_certified: >-
              {{ __keyops_certified | default([])
                 + __keyops_installed.certified.results | default([]) | selectattr('changed') | map(attribute='key') | list }}
          # The recap ignores the changes of a failed task.
          changed_when: __keyops_installed is failed and __keyops_installed is changed
  always:
    - name: Withdraw the ACME challenges
      ansible.builtin.include_tasks: "{{ __keyops_current_issuer.settings.dns_tasks }}"
      vars:
        keyops_dns_challenge:
          state: absent
          records: "{{ __keyops_challenges }}"
      when: __keyops_current_issuer.kind == 'acme' and __keyops_challenges | length > 0
