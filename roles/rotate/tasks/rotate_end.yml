# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# These files have a routine of their own, because a new CRL alone must not make keyops_rotation changed.
- name: Distribute the roots and CRLs, and report the keys' problems even if that fails
  block:
    - name: Update ca_file and crl_file
      when: keyops_rotation.has_trust_files is defined and __keyops_switches_shared_keys is undefined
      block:
        - name: Take the first step
          ansible.builtin.import_tasks: serve_step.yml

        - name: Run the errands until the host is finished
          ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
          vars:
            __keyops_routine: serve
            __keyops_items: "{{ __keyops_keys }}"
  always:
    - name: Update the cards, and fail for problems
      ansible.builtin.include_tasks: finish.yml
      when: keyops_exports | length > 0 or keyops_rotation.fails_later is defined or __keyops_served.fails_later is defined
