# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# A role that includes this file may set __keyops_changed_keys. The role rotate also sets __keyops_rotation_round.
- name: Update the copies of certificates, and find the keys that services have not loaded
  keyops.lifecycle.key_services:
    keys: "{{ __keyops_served_keys }}"
    changed_keys: "{{ __keyops_changed_keys | default([]) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_services
  failed_when: __keyops_services is failed and __keyops_services.notification is undefined  # notify.yml fails at its end
  when: __keyops_served_keys | length > 0

- name: Notify the services
  ansible.builtin.include_tasks: notify.yml
  when: __keyops_services.notification is defined and (__keyops_services.notification.pending or __keyops_services.notification.errors) | length > 0
