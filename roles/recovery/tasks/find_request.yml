# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: List the open requests
  keyops.lifecycle.lost_key_info:
    vault: "{{ lookup('keyops.lifecycle.vault', 'restorer') }}"
    places: []
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_pending

- name: Check whether a request is needed
  ansible.builtin.include_tasks: look.yml
  when: not __keyops_has_request | bool

- name: Fail unless there is exactly one, or none is needed
  keyops.lifecycle._fail:
    failures:
      - msg: "{{ __keyops_pending.open_request_problem }}"
  register: __keyops_choice
  when:
    - __keyops_pending.open_request_problem is not none
    - __keyops_has_request | bool or __keyops_known.lost | length > 0 or __keyops_known.restore_problem is not none or __keyops_known.unknown_host is not none

- name: Show that there is nothing to recover
  keyops.lifecycle._report:
    msg: >-
      Nothing to recover: {{ inventory_hostname }} has no open recovery request, and none of its keys is lost. If a request for other keys has
      expired, run the playbook request again.
  when: not __keyops_has_request | bool
