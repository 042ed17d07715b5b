# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Takes __keyops_history. After an error, the role fails at its end, so that other people are served.
- name: Create the recovery request, unless it is open
  keyops.lifecycle.recovery_request:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    keys: "{{ __keyops_history.wanted }}"
    key_owner: "{{ __keyops_history.key_owner }}"
    reason: "{{ __keyops_history.reason }}"
    expires_in: "{{ __keyops_history.expires_in }}"
    signing_key: "{{ keyops_requester_key }}"
    signing_key_passphrase: "{{ keyops_requester_passphrase | default(omit) }}"
    signing_key_pin: "{{ keyops_requester_pin | default(omit) }}"
    signing_certificate: "{{ __keyops_signing_certificate }}"
    letters: true
    letters_dir: "{{ keyops_letters_dir | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_history_request
  failed_when: false  # _people_keys reports the error as this person's problem

- name: Recover the keys, if the agents have approved
  keyops.lifecycle.key_recovery:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    request_id: "{{ __keyops_history_request.request_id }}"
    into:
      folder: "{{ __keyops_history.folder }}"
    letters: true
    letters_dir: "{{ keyops_letters_dir | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_history_recovery
  failed_when: false  # _people_keys reports the error as this person's problem
  when: __keyops_history_request.request_id is defined and __keyops_history_request is not changed

- name: Keep the results
  ansible.builtin.set_fact:
    __keyops_history_results: >-
      {{ __keyops_history_results + [{'history': __keyops_history, 'request': __keyops_history_request, 'recovery': __keyops_history_recovery}] }}
