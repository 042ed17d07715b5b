# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the custom issuer tasks
  ansible.builtin.include_tasks: "{{ __keyops_current_issuer.settings }}"
  loop: "{{ __keyops_uncertified | map('last') | list }}"
  loop_control:
    loop_var: __keyops_row
    label: "{{ __keyops_row.certificate }}"
  vars:
    keyops_to_certify:
      key: "{{ __keyops_row.key }}"
      key_id: "{{ __keyops_row.key_id }}"
      usage: "{{ __keyops_row.usage }}"
      request: "{{ __keyops_row.path }}"
      certificate: "{{ __keyops_row.certificate }}.issued"
