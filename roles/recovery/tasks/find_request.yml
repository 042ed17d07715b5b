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

- name: Fail unless there is exactly one
  ansible.builtin.fail:
    msg: "{{ __keyops_pending.open_request_problem }}"
  register: __keyops_choice
  when: __keyops_pending.open_request_problem is not none
