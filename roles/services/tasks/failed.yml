# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Note that a service has not come back, which stops later batches
  ansible.builtin.set_fact:
    __keyops_service_down: true
  when: __keyops_services.notification.down

- name: Fail for the keys that the services do not have
  keyops.lifecycle._fail:
    failures: "{{ [__keyops_services] }}"
  when:
    - __keyops_services.notification.errors | length > 0
    - __keyops_rotation_round is undefined or __keyops_trust_caller is defined  # rotated_keys reports the errors of its own rounds
