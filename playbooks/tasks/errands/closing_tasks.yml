# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the role's closing tasks
  ansible.builtin.import_tasks: "{{ role_path }}/tasks/{{ __keyops_routine }}_end.yml"
