# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: One archived key and its certificate, from a role that calls the modules
  hosts: fleet
  gather_facts: false
  roles:
    - four_modules
