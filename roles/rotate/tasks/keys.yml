# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the first step
  ansible.builtin.import_tasks: rotate_step.yml
  # The vault may know keys that the inventory lacks. That test comes first, because it evaluates no key.
  when: query('ansible.builtin.varnames', '^keyops_vault$') | length > 0 or __keyops_keys != [] or __keyops_disks != []

- name: Run the errands until the host is finished
  vars:
    __keyops_routine: rotate
    __keyops_items: "{{ __keyops_keys }}"
  when: keyops_rotation.waits is defined
  block:
    # Before the loop, which most hosts do not need on a night when one of them only renews the CRLs.
    - name: Ask the CAs on hosts
      ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/ask_cas.yml

    - name: Continue where errands or their answers remain
      ansible.builtin.include_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
      when: lookup('keyops.lifecycle._errands', 'rotate').continues

- name: Update the roots, CRLs and cards, and fail for problems
  ansible.builtin.include_tasks: rotate_rest.yml
  when: >-
    keyops_rotation.has_trust_files is defined or keyops_rotation.fails_later is defined
    or (keyops_exports | length > 0 and keyops_rotation.switched | default([]) != [])
