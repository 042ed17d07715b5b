# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Take the first step
  ansible.builtin.import_tasks: certify_step.yml

- name: Continue where errands or problems remain
  ansible.builtin.include_tasks: certify_rest.yml
  when: __keyops_certified.waits is defined or __keyops_certified.fails_later is defined
