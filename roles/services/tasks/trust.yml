# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Maintain ca_file and crl_file, and notify the services. The including file sets __keyops_trust_caller.
- name: Update the roots and CRLs, and notify the services even if one file fails
  block:
    - name: Choose one member to ask each CA
      keyops.lifecycle.key_services: &member
        keys: "{{ __keyops_keys | keyops.lifecycle.key_options('key_services', keyops_issuer, true) }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      vars:
        __keyops_trust_step: plan
      register: __keyops_trust_plan

    - name: Ask the CAs on hosts
      ansible.builtin.include_tasks: ask_cas.yml
      vars:
        __keyops_ca_visits: "{{ __keyops_trust_plan.visits | default([]) | selectattr('ca.host') | list }}"
      when: __keyops_ca_visits | length > 0

    - name: Ask the CAs on the controller, as the user who runs the play
      ansible.builtin.include_tasks: ask_cas.yml
      vars:
        __keyops_ca_visits: "{{ __keyops_trust_plan.visits | default([]) | rejectattr('ca.host') | list }}"
        ansible_connection: local  # an inventory may list localhost without it
        ansible_become: false  # overrides the inventory's variable, which the keyword does not
      when: __keyops_ca_visits | length > 0

    - name: Write the trusted roots and the CRLs
      keyops.lifecycle.key_services: *member
      vars:
        __keyops_trust_step: update
      register: __keyops_trust
  always:
    - name: Notify the services
      ansible.builtin.include_tasks: update.yml
      when: __keyops_has_new_keys | default(false) | bool or __keyops_trust.served | default([]) | length > 0
