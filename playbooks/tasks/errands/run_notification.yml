# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Read the errand
  ansible.builtin.set_fact:  # a fact, so that it stays the same within a role that the user's tasks include
    __keyops_notification: "{{ lookup('keyops.lifecycle._errands', __keyops_routine).own[__keyops_errand.index] }}"
    keyops_rotation: "{{ keyops_provisioned if __keyops_routine == 'apply' and keyops_provisioned.outcomes is defined else omit }}"

- name: Notify through your own tasks and handlers
  block:
    - name: Run the tasks of keyops_rotation_notify
      ansible.builtin.include_tasks: "{{ keyops_rotation_notify | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_switched: "{{ __keyops_notification.switched }}"
      when: keyops_rotation_notify is defined and __keyops_notification.switched | length > 0

    - name: Notify the handlers that listen to "keyops key rotated"
      ansible.builtin.debug:
        msg: "{{ __keyops_notification.switched | map(attribute='key') | list }}"
      changed_when: true
      notify: keyops key rotated  # noqa: no-handler - the role rotate has the handler, and only it asks for this
      when: __keyops_notification.runs_handlers

    - name: Run the handlers now
      ansible.builtin.meta: flush_handlers
      when: __keyops_notification.runs_handlers
  rescue:
    - name: Record the failure
      ansible.builtin.import_tasks: record_errand_failure.yml
