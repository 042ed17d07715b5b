# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: What Ansible takes to start in an inventory
  hosts: fleet
  gather_facts: false
  tasks:
    - name: Do nothing
      ansible.builtin.debug:
