# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the errands until the host is finished
  vars:
    __keyops_routine: rotate
    __keyops_items: "{{ __keyops_keys }}"
  block:
    - name: Continue where errands or their answers remain
      ansible.builtin.include_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
      when: keyops_rotation.waits is defined and lookup('keyops.lifecycle._errands', 'rotate').continues

- name: Update the roots, CRLs and cards, and fail for problems
  ansible.builtin.include_tasks: rotate_rest.yml
  when: >-
    keyops_rotation.has_trust_files is defined or keyops_rotation.fails_later is defined
    or (keyops_exports | length > 0 and keyops_rotation.switched | default([]) != [])
