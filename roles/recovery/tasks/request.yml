# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Forget the requests of an earlier use of this role
  ansible.builtin.set_fact:
    __keyops_requests_by_owner: []

# The host is inspected only if its lost keys are requested.
- name: Select the keys
  keyops.lifecycle.lost_key_info:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    places: "{{ keyops_request_places | default(omit) }}"
    keys: "{{ __keyops_keys | keyops.lifecycle._usable_keys('lost_key_info') }}"
    former_host: "{{ keyops_former_host | default(omit, true) }}"
    key_owner: "{{ keyops_key_owner }}"
    selection:
      key_ids: "{{ keyops_request_key_ids }}"
      keys: "{{ keyops_request_keys }}"
      all: "{{ keyops_request_all | bool }}"
      email: "{{ keyops_request_email | default(omit) }}"
      disk: "{{ keyops_request_disk | default(omit) }}"
      destination: "{{ keyops_request_destination | default(omit, true) }}"
      skip_requested: "{{ __keyops_skips_requested | default(false) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_selected

- name: Show the state of each key
  keyops.lifecycle._report:
    msg: >-
      {{ __keyops_selected.results | map(attribute='text') | list + __keyops_selected.omitted_disks + __keyops_selected['_unlisted_advice']
         or [__keyops_selected.unknown_host or 'No archived key belongs on this host.'] }}
  when: __keyops_selected.results is defined

- name: Fail unless the requested keys are lost
  keyops.lifecycle._fail:
    failures:
      - msg: "{{ __keyops_selected.request_problem }}"
  when: __keyops_selected.request_problem is not none

- name: Ensure that the requester has a key and a certificate
  ansible.builtin.import_tasks: requester.yml

- name: Request the keys of each owner
  ansible.builtin.include_tasks: create_request.yml
  loop: "{{ __keyops_selected.requests_to_create }}"
  loop_control:
    loop_var: __keyops_wanted_request
    label: "{{ __keyops_wanted_request.key_owner | default('the disk key') }}"

# A key of such a list may be lost too. main.yml first restores the other keys.
- name: Fail if a list or an item cannot be read
  keyops.lifecycle._fail:
    failures: "{{ __keyops_left_out }}"
  when:
    - __keyops_selected.results is defined and keyops_request_places is undefined and __keyops_skips_requested is undefined
    - __keyops_left_out != []
