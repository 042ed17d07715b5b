# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# After the batches of keyops_serial: switch the keys on shared HSMs, for which all their hosts are needed at once.
- name: Take the first step
  ansible.builtin.import_tasks: apply_step.yml

- name: Run the errands until the host is finished
  ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
  vars:
    __keyops_routine: apply
    __keyops_items: "{{ __keyops_keys }}"
