# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# A role that includes this file may set __keyops_changed_keys, and __keyops_records_loaded to update the status.
# The role rotate also sets __keyops_rotation_round.
- name: Update the copies of certificates, and reload or restart the services that lack their keys
  keyops.lifecycle.key_services:
    keys: "{{ __keyops_served_keys }}"
    changed_keys: "{{ __keyops_changed_keys | default([]) + (__keyops_trust.changed_keys | default([]) if __keyops_trust_caller is defined else []) }}"
    manage_services: true
    settling_time: "{{ keyops_settling_time | default(omit) }}"
    vault: "{{ lookup('keyops.lifecycle.vault', 'archiver', default=omit) if __keyops_records_loaded | default(false) else omit }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_services
  failed_when: __keyops_services is failed and __keyops_services.notification is undefined  # failed.yml fails after the other keys
  when: __keyops_served_keys | length > 0

- name: Complete the notification
  ansible.builtin.include_tasks: "{{ 'round.yml' if __keyops_services.notification.pending else 'failed.yml' }}"
  when: __keyops_services.notification is defined and (__keyops_services.notification.pending or __keyops_services.notification.errors) | length > 0
