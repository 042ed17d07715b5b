# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The first step then also checks the variables and the inventory, and the last one shows what has happened to each key.
# The collection's playbooks do all that themselves, and start at keys.yml.
- name: Apply
  ansible.builtin.import_tasks: keys.yml
  vars:
    __keyops_called_by_user: true
