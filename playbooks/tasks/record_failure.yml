# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# For a rescue section, the only place where Ansible tells why a host has failed. It does so even if no_log hides the result.
- name: Record the failure
  ansible.builtin.set_fact:
    __keyops_host_failure: >-
      {{ 'See the error above.' if ansible_failed_task.no_log | default(false) else __keyops_cause }}
    __keyops_host_error:
      error_class: "{{ ansible_failed_result.error_class | default('') }}"
      remedies: "{{ [] if ansible_failed_task.no_log | default(false) else ansible_failed_result.remedies | default([]) }}"
    __keyops_service_down: >-
      {{ __keyops_service_down | default(false)
         or __keyops_results | selectattr('services.is_down', 'defined') | selectattr('services.is_down') | list != [] }}
  vars:
    __keyops_results: "{{ [keyops_provisioned | default({}), keyops_rotation | default({}), __keyops_served | default({})] }}"
    # If sudo refuses one of Ansible's own modules, the message lacks the reason.
    __keyops_cause: >-
      {{ "sudo's setting requiretty refuses pipelined modules. End sudoers with the line 'Defaults:ACCOUNT !requiretty'."
         if 'must have a tty to run sudo' in ansible_failed_result.module_stderr | default('')
         else ansible_failed_result.msg | default('See the error above.') }}
