# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run your own tasks and handlers
  ansible.builtin.include_tasks: own_tasks.yml
  when: __keyops_has_own_tasks | bool

- name: Verify the services, and restore what they have rejected
  keyops.lifecycle.key_services:
    keys: "{{ __keyops_served_keys }}"
    observed: "{{ __keyops_services.observed | combine({'failure': __keyops_notification_failure if __keyops_has_own_tasks | bool else none}) }}"
    manage_services: true
    settling_time: "{{ keyops_settling_time | default(omit) }}"
    vault: "{{ lookup('keyops.lifecycle.vault', __keyops_duty | default('archiver'), default=omit) }}"
    state_dir: "{{ keyops_state_dir | default(omit) }}"
  register: __keyops_services
  failed_when: __keyops_services is failed and __keyops_services.notification is undefined

# A key is restored only once, so there are at most two rounds.
- name: Continue with the keys that were restored or have failed
  ansible.builtin.include_tasks: "{{ 'round.yml' if __keyops_services.notification.pending else 'failed.yml' }}"
  when: __keyops_services.notification.errors | length > 0 or __keyops_services.notification.down
