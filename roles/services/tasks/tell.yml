# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Reload or restart the services
  vars:
    __keyops_restarted: "{{ __keyops_pending | map(attribute='restart') | flatten | unique }}"
  block:
    # The module would start a stopped service, such as that of a standby node.
    - name: Find the stopped services, which are not started
      ansible.builtin.service:
        name: "{{ __keyops_service }}"
        state: started
      check_mode: true
      register: __keyops_running
      loop: "{{ (__keyops_pending | map(attribute='reload') | flatten + __keyops_restarted) | unique }}"
      loop_control:
        loop_var: __keyops_service
  always:  # one unknown service must not leave the others with their old keys
    - name: Reload or restart the running services
      ansible.builtin.service:
        name: "{{ __keyops_service }}"
        state: "{{ 'restarted' if __keyops_restarted | select('eq', __keyops_service) | list else 'reloaded' }}"
      loop: "{{ __keyops_running.results | reject('failed') | reject('changed') | map(attribute='__keyops_service') }}"
      loop_control:
        loop_var: __keyops_service

- name: Run the tasks of keyops_rotation_notify
  ansible.builtin.include_tasks: "{{ keyops_rotation_notify }}"
  vars:
    keyops_switched: "{{ __keyops_pending | selectattr('old_key_id') | rejectattr('key', 'in', __keyops_rotated_keys | default([])) | list }}"
  when: keyops_rotation_notify is defined and keyops_switched | length > 0

- name: Record that the services were notified
  keyops.lifecycle.key_services:
    keys: "{{ __keyops_served_keys }}"
    notified: "{{ __keyops_pending | map(attribute='version') }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  when: not ansible_check_mode
