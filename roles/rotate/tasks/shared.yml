# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Two more passes over the keys on shared HSMs. Each starts when all hosts have finished the one before.
- name: Prepare for the successors that other hosts have generated
  ansible.builtin.include_tasks: resume.yml

- name: Switch, or follow the host that has switched
  ansible.builtin.include_tasks: resume.yml
  when: __keyops_needs_pass | bool
