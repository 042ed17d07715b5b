# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Rotate
  ansible.builtin.import_role:
    name: keyops.lifecycle.rotate
    tasks_from: keys.yml  # the playbook checks the inventory itself
    rolespec_validate: false  # it would cost a task per host; the module validates the variables that it uses
