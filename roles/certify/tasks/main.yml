# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Certify
  block:
    - name: Obtain the missing certificates
      keyops.lifecycle.key_certificate:
        keys: "{{ keyops_certify_keys | keyops.lifecycle.key_options('key_certificate', keyops_issuer) }}"
        presume_requests: "{{ ansible_check_mode }}"
        vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) }}"
        policy: "{{ keyops_policy | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_certificates
      when: __keyops_issuers | length > 0
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_certificates is failed and __keyops_certificates is changed

    - name: Obtain the certificates that require further tasks
      ansible.builtin.include_tasks: waiting.yml
      vars:
        __keyops_waiting_rows: "{{ __keyops_certificates.waiting }}"
      when: __keyops_certificates.waiting is defined

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
