# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# key_services evaluates every failure here, so that one service does not leave the others with their old keys.
- name: Find the running services
  ansible.builtin.service:
    name: "{{ __keyops_service }}"
    state: started
  check_mode: true
  register: __keyops_services_before
  ignore_errors: true
  loop: "{{ __keyops_services.services }}"
  loop_control:
    loop_var: __keyops_service

- name: Record which services must be running afterwards
  keyops.lifecycle.key_services:
    keys: "{{ __keyops_served_keys }}"
    observed:
      notification: "{{ __keyops_services.notification }}"
      before: "{{ __keyops_services_before.results }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_services
  failed_when: __keyops_services is failed and __keyops_services.notification is undefined

- name: Reload or restart those services
  ansible.builtin.service:
    name: "{{ __keyops_service.name }}"
    state: "{{ __keyops_service.state }}"
  register: __keyops_service_actions
  ignore_errors: true
  loop: "{{ __keyops_services.actions }}"
  loop_control:
    loop_var: __keyops_service
    label: "{{ __keyops_service.name }}"

- name: Check that they are running
  ansible.builtin.service:
    name: "{{ __keyops_service }}"
    state: started
  check_mode: true
  register: __keyops_services_after
  ignore_errors: true
  loop: "{{ __keyops_services.actions | map(attribute='name') | list }}"
  loop_control:
    loop_var: __keyops_service
