# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Count the changes of a failed task in the recap
  ansible.builtin.debug:
    msg: The task made changes before it failed.
  changed_when: true
  when: __keyops_provisioned is failed and __keyops_provisioned is changed

- name: Move the staged keys that have their certificates into service
  ansible.builtin.include_tasks: staged.yml
  when: __keyops_provisioned.staged is defined and __keyops_waiting | length > 0

- name: Predict whether the CAs that this run does not create can sign
  ansible.builtin.include_tasks: unchecked_cas.yml
  when: __keyops_provisioned.unchecked_cas is defined
