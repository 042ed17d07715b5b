# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the errands until the host is finished
  ansible.builtin.import_tasks: ../../../playbooks/tasks/errands/errand_loop.yml
  vars:
    __keyops_routine: provision
    __keyops_items: "{{ __keyops_keys }}"

- name: Fail for the keys that have a problem
  keyops.lifecycle._fail:
    failures: "{{ [keyops_provisioned] }}"
  when: keyops_provisioned.fails_later is defined
