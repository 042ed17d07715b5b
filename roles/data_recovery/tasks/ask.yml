# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the recovery request
  keyops.lifecycle.recovery_request:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    key_owner: "{{ keyops_data_owner }}"
    email: "{{ keyops_request_email | default(omit) }}"
    reason: "{{ keyops_reason }}"
    expires_in: "{{ omit if keyops_expires_in | default('') == '' else keyops_expires_in }}"
    signing_key: "{{ keyops_requester_key }}"
    signing_key_passphrase: "{{ keyops_requester_passphrase | default(omit) }}"
    signing_certificate: "{{ __keyops_signing_certificate }}"
    letters: true
    letters_dir: "{{ keyops_letters_dir | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: keyops_request

# The sources may be copied while the agents decide, so a missing one is not an error yet.
- name: Check that the sources exist
  ansible.builtin.stat:
    path: "{{ item | regex_replace('(?<=.)/+$', '') }}"
    get_checksum: false
    get_mime: false
  loop: "{{ __keyops_data_sources | selectattr('src', 'defined') | map(attribute='src') }}"
  register: __keyops_data_source_stats

- name: Show what to tell the agents
  keyops.lifecycle._report:
    msg: >-
      {{ __keyops_data_lines + __keyops_data_letter_lines + [__keyops_data_next]
         + __keyops_data_absent | map('regex_replace', '^', 'Not on this host yet, so copy it or correct its src: ') | list }}
  vars:
    __keyops_data_lines:
      - "Request ID: {{ keyops_request.request_id | default('(none in check mode)', true) }}"
      - "Key owner:  {{ keyops_request.key_owner }}"
      - "Code:       {{ keyops_request.request_id | keyops.lifecycle.code if keyops_request.request_id | default('') else '(none)' }}"
      - Tell the agents the code by telephone or in a meeting.
    # An earlier run has said to whom its letters go, and this one reads the replies.
    __keyops_data_letter_lines: >-
      {{ keyops_request.letter_lines | default([]) if keyops_request is changed else
         keyops_request.letter_lines | default([]) | reject('match', 'Send to |Save the replies ') | list }}
    __keyops_data_absent: "{{ __keyops_data_source_stats.results | rejectattr('stat.exists') | map(attribute='item') }}"
    __keyops_data_next: >-
      {{ 'This run waits for their approvals.' if keyops_data_wait | int > 0 else
         'Run this again when they have approved.' if keyops_request is changed else 'This run decrypts if they have approved.' }}

- name: Replace the requests that the role recovery has kept in this run
  ansible.builtin.set_fact:
    __keyops_requests_by_owner: ["{{ keyops_request }}"]
  when: __keyops_requests_by_owner is defined
