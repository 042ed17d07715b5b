# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Find the missing certificates
  keyops.lifecycle.key_rotation_info:
    keys: "{{ __keyops_rotation_keys | selectattr('key', 'in', dict.fromkeys(__keyops_successors | map(attribute='place'))) }}"
    policy: "{{ keyops_policy | default(omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_successors_found

- name: Run the tasks of keyops_rotation_certify
  ansible.builtin.include_tasks: "{{ keyops_rotation_certify }}"
  # A certificate that was refused stays, and is not ordered again (successor_certificates.py).
  loop: "{{ __keyops_successors_found.results | selectattr('state', 'eq', 'waiting') | rejectattr('needs_revocation') }}"
  loop_control:
    loop_var: __keyops_row
    label: "{{ __keyops_row.next }}"
  vars:
    __keyops_item: "{{ __keyops_successors | selectattr('place', 'eq', __keyops_row.key) | first }}"
    keyops_to_certify:
      key: "{{ __keyops_row.next }}"
      key_id: "{{ __keyops_row.next_key_id }}"
      usage: "{{ __keyops_item.usage }}"
      request: "{{ __keyops_item.request.path if 'request' in __keyops_item else '' }}"
      certificate: "{{ __keyops_item.certificate }}"
