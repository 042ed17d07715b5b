# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Obtain one certificate
  block:
    - name: Run your tasks
      ansible.builtin.include_tasks: "{{ keyops_rotation_certify | keyops.lifecycle.controller_path(ansible_search_path) }}"
      vars:
        keyops_to_certify: "{{ __keyops_uncertified_key }}"
  rescue:
    - name: Continue with the other keys
      ansible.builtin.debug:
        msg: "The tasks have failed for {{ __keyops_uncertified_key.key }}. The run fails at its end."
