# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Apply
  ansible.builtin.import_role:
    name: keyops.lifecycle.apply
    tasks_from: keys.yml  # the playbook checks the inventory itself
    rolespec_validate: false  # it would cost a task per host; the modules validate the variables that they use
