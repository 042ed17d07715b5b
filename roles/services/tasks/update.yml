# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# An including file may set __keyops_duty, or __keyops_distributes_after for ca_file and crl_file.
- name: Take the first step
  ansible.builtin.import_tasks: serve_step.yml

- name: Continue where errands or problems remain
  ansible.builtin.include_tasks: serve_rest.yml
  when: __keyops_served.waits is defined or __keyops_served.fails_later is defined
