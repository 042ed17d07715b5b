# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Notify through your own tasks and handlers
  block:
    - name: Run the tasks of keyops_rotation_notify
      ansible.builtin.include_tasks: "{{ keyops_rotation_notify | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_switched: "{{ __keyops_services.switched }}"
      when: keyops_rotation_notify is defined and __keyops_services.switched | length > 0

    - name: Notify the handlers that listen to "keyops key rotated"
      ansible.builtin.debug:
        msg: "{{ __keyops_services.switched | map(attribute='key') | list }}"
      changed_when: true
      notify: keyops key rotated  # noqa: no-handler - the role rotate has the handler, and only it sets this variable
      when: __keyops_runs_handlers | bool

    - name: Run the handlers now
      ansible.builtin.meta: flush_handlers
      when: __keyops_runs_handlers | bool

    - name: Note that they have succeeded
      ansible.builtin.set_fact:
        __keyops_notification_failure: null
  rescue:
    # Ansible passes the result to a rescue section even if no_log hides it.
    - name: Note that they have failed
      ansible.builtin.set_fact:
        __keyops_notification_failure: >-
          keyops_rotation_notify or a handler failed
          ({{ 'see above' if ansible_failed_task.no_log | default(false) else ansible_failed_result.msg | default('see above') }})
