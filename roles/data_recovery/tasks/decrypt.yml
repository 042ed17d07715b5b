# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Without sources, the module only unwraps the keys, so the leftovers of a killed run do not interfere. A refusal in check mode is not
# logged.
- name: Wait for the approvals
  keyops.lifecycle.data_recovery:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    request_id: "{{ __keyops_data_request }}"
    sources: []
    on_missing_key: "{{ keyops_data_on_missing_key }}"
    seal: &seal
      folder: "{{ keyops_data_folder }}"
      signing_key: "{{ keyops_requester_key }}"
      signing_key_passphrase: "{{ keyops_requester_passphrase | default(omit) }}"
      signing_certificate: "{{ __keyops_signing_certificate }}"
    agent_files: "{{ keyops_agent_files | default(omit) }}"
    letters: true
    letters_dir: "{{ keyops_letters_dir | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  check_mode: true
  register: __keyops_data_approved
  until: __keyops_data_approved.error_class | default('') != 'QuorumNotReached'
  delay: 10
  retries: "{{ (keyops_data_wait | int / 10) | round(0, 'ceil') | int }}"
  changed_when: false
  failed_when: __keyops_data_approved.error_class | default('QuorumNotReached') != 'QuorumNotReached'
  when:
    - keyops_data_wait | int > 0
    - not __keyops_data_before.sealed
    - not ansible_check_mode

- name: Recover the data
  block:
    - name: Decrypt the data, and seal the directory
      keyops.lifecycle.data_recovery:
        vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
        request_id: "{{ __keyops_data_request }}"
        sources: "{{ __keyops_data_sources }}"
        report: "{{ keyops_data_folder }}/report.jsonl"
        overview: "{{ keyops_data_folder }}/overview.txt"
        on_missing_key: "{{ keyops_data_on_missing_key }}"
        seal: *seal
        agent_files: "{{ keyops_agent_files | default(omit) }}"
        letters: true
        letters_dir: "{{ keyops_letters_dir | default(omit) }}"
        state_dir: "{{ keyops_state_dir | default(omit) }}"
      register: __keyops_data_recovered
  always:
    - name: Count the changes of a failed task in the recap
      ansible.builtin.debug:
        msg: The task made changes before it failed.
      changed_when: true
      when: __keyops_data_recovered.failed | default(false) and __keyops_data_recovered.changed | default(false)
