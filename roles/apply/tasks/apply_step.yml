# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the next step
  ansible.builtin.import_tasks: step.yml

- name: Show the rotation to your own tasks and handlers
  ansible.builtin.set_fact:
    keyops_rotation: "{{ keyops_provisioned }}"
  when: keyops_provisioned.outcomes is defined
