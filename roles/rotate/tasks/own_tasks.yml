# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the tasks of keyops_rotation_certify
  ansible.builtin.include_tasks: certify.yml
  loop: "{{ __keyops_requests.uncertified }}"
  loop_control:
    loop_var: __keyops_uncertified_key
    label: "{{ __keyops_uncertified_key.key }}"

- name: Bring the services up to date
  ansible.builtin.include_role:
    name: keyops.lifecycle.services
    tasks_from: update.yml
  vars:
    __keyops_rotation_round: "{{ keyops_rotation.progress.requests }}"
    __keyops_changed_keys: "{{ keyops_rotation.progress.requests.announced }}"
  when: __keyops_requests.served | length > 0 and keyops_rotation.notification is undefined

# The module returns a notification if it has notified the services itself, and one of them is down.
- name: Note that a service has not come back, which stops later batches
  ansible.builtin.set_fact:
    __keyops_service_down: true
  when: keyops_rotation.notification is defined
