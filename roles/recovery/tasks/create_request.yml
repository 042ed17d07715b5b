# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the recovery request
  keyops.lifecycle.recovery_request:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    keys: "{{ __keyops_wanted_request['keys'] if 'keys' in __keyops_wanted_request else omit }}"
    pins_from: "{{ __keyops_keys | keyops.lifecycle._usable_keys('recovery_request') | rejectattr('_failure', 'defined') | list + keyops_request_keys }}"
    key_owner: "{{ __keyops_wanted_request.key_owner | default(omit) }}"
    disk: "{{ __keyops_wanted_request.disk | default(omit) }}"
    destination: "{{ __keyops_wanted_request.destination | default(omit) }}"
    email: "{{ __keyops_wanted_request.email | default(omit) }}"
    reason: "{{ keyops_reason }}"
    expires_in: "{{ omit if keyops_expires_in | default('') == '' else keyops_expires_in }}"
    signing_key: "{{ keyops_requester_key }}"
    signing_key_passphrase: "{{ keyops_requester_passphrase | default(omit) }}"
    signing_key_pin: "{{ keyops_requester_pin | default(omit) }}"
    signing_certificate: "{{ __keyops_signing_certificate }}"
    letters: true
    letters_dir: "{{ keyops_letters_dir | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
    _reads_policy: "{{ not __keyops_is_drill | default(false) }}"  # see recover.yml
    _listed_keys: "{{ omit if __keyops_is_drill | default(false) else __keyops_listed_keys }}"
    _listed_patterns: "{{ __keyops_listed_patterns }}"
    _requested_owners: "{{ __keyops_selected.requests_to_create | map(attribute='key_owner', default='') | list }}"
  register: keyops_request

- name: Show what to tell the agents
  keyops.lifecycle._report:
    msg: "{{ __keyops_request_lines + __keyops_agent_files_lines + __keyops_letter_lines + __keyops_first_steps + __keyops_last_step }}"
  vars:
    __keyops_request_lines:
      - "Request ID: {{ keyops_request.request_id | default('(none in check mode)', true) }}"
      - "Key owner:  {{ keyops_request.key_owner }}{{ ' (' ~ keyops_request.volumes | join(', ') ~ ')' if keyops_request.volumes else '' }}"
      - "Code:       {{ keyops_request.request_id | keyops.lifecycle.code if keyops_request.request_id | default('') else '(none)' }}"
      - "ID file:    {{ keyops_request.id_file ~ ' (a copy of the ID, in case Ansible masks it)' if keyops_request.id_file | default('') else '(none)' }}"
      - Tell the agents the code by telephone or in a meeting.
    __keyops_agent_files_lines: >-
      {{ ['Nothing is written to keyops_agent_files. The agents get letters instead, and answer them with keyops-agent.']
         if keyops_agent_files | default('') else [] }}
    __keyops_letter_lines: "{{ keyops_request.letter_lines | default(['(check mode) No letter was written.']) }}"
    __keyops_next_playbook: >-
      {{ 'drill' if __keyops_is_drill | default(false) else 'restore_host' if __keyops_skips_requested | default(false) else 'recover' }}
    # The host may have other open requests by the time this one is approved.
    __keyops_next_variables:
      keyops_host: "{{ inventory_hostname }}"
      keyops_request_id: "{{ keyops_request.request_id | default('') if __keyops_next_playbook == 'recover' else '' }}"
      keyops_recover_into: "{{ {'folder': '/root/released'} if __keyops_needs_directory | bool else '' }}"
    # With keyops_former_host, recover finds the locations that the keys had on that host.
    __keyops_needs_directory: >-
      {{ __keyops_next_playbook == 'recover' and '_needs_directory' in keyops_request and not keyops_former_host | default('') }}
    # The keys that recover would withhold come first. It then skips them.
    __keyops_first_steps: "{{ ['When they have approved:'] + keyops_request['_earlier_steps'] if '_earlier_steps' in keyops_request else [] }}"
    __keyops_last_step: "{{ [] if keyops_request['_omits_recover'] | default(false) else __keyops_next_run }}"
    __keyops_when: "{{ 'After that' if __keyops_first_steps else 'When they have approved' }}"
    __keyops_next_run:
      - "{{ __keyops_when }}, run {{ 'this' if __keyops_next_playbook == 'recover' else 'this again, with any other variables of this run' }}:"
      - "{{ __keyops_next_playbook | keyops.lifecycle._command(ansible_inventory_sources | default([]), __keyops_next_variables) }}"

- name: Keep each owner's request for the summary and the role testing
  ansible.builtin.set_fact:
    __keyops_requests_by_owner: "{{ __keyops_requests_by_owner + [keyops_request] }}"
