# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Forget the requests of an earlier use of this role
  ansible.builtin.set_fact:
    __keyops_requests_by_owner: []

- name: Check the selection of keys
  ansible.builtin.assert:
    that:
      - not (__keyops_asks_for_all | bool and (__keyops_named | length > 0 or keyops_request_places is defined))
      - not (keyops_request_disk is defined and (__keyops_asks_for_all | bool or __keyops_named | length > 0 or keyops_request_places is defined))
      - keyops_request_places is undefined or __keyops_requested_locations | length > 0
    fail_msg: >-
      keyops_request_all cannot be combined with keyops_request_places, keyops_request_key_ids or keyops_request_keys, nor can
      keyops_request_email, and keyops_request_places must not be empty. keyops_request_disk cannot be combined with any of them.
    quiet: true

- name: Ensure that the requester has a key and a certificate
  ansible.builtin.import_tasks: requester.yml

- name: Find the host's lost keys
  ansible.builtin.include_tasks: look.yml
  when: __keyops_asks_for_lost | bool

- name: Fail unless the requested keys are lost
  ansible.builtin.fail:
    msg: "{{ __keyops_known.request_problem }}"
  when: __keyops_asks_for_lost | bool and __keyops_known.request_problem is not none

# Loop over indexes: Ansible passes the items of a loop to callbacks, and a key may have a PIN.
- name: Request the keys of each owner
  ansible.builtin.include_tasks: create_request.yml
  loop: "{{ range(__keyops_wanted_by_owner | length) | list }}"
  loop_control:
    loop_var: __keyops_owner_number
  vars:
    __keyops_wanted: "{{ __keyops_wanted_by_owner[__keyops_owner_number] }}"
