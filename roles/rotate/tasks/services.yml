# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Bring the services up to date
  ansible.builtin.include_role:
    name: keyops.lifecycle.services
    tasks_from: update.yml
