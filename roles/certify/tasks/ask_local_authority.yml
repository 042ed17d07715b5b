# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Not an import: ansible-core 2.17 would evaluate the templated name of this file without the host's variables.
- name: Sign on the controller, as the user who runs the play
  ansible.builtin.include_tasks: ask_authority.yml
  vars:
    ansible_become: false  # overrides the inventory's variable, which the keyword does not
