# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the errands until the host is finished
  vars:
    __keyops_routine: apply
    __keyops_items: "{{ __keyops_keys }}"
  block:
    - name: Continue where errands or their answers remain
      ansible.builtin.include_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
      when: keyops_provisioned.waits is defined and lookup('keyops.lifecycle._errands', 'apply').continues

- name: Update the cards, and fail for problems
  ansible.builtin.include_tasks: apply_end.yml
  when: keyops_exports | length > 0 or keyops_provisioned.fails_later is defined
