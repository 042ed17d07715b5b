# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Ask the CAs on the controller, as the user who runs the play
  ansible.builtin.include_tasks: ask_cas.yml
  vars:
    __keyops_visits: at_controller
    ansible_connection: local  # an inventory may list localhost without it
    ansible_become: false  # overrides the inventory's variable, which the keyword does not
