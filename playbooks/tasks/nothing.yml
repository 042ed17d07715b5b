# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Importing this file adds no task, whereas a skipped task would cost each host time and a line of output.
- name: Do nothing
  ansible.builtin.meta: noop
  tags: [never]  # Ansible would warn of an empty file
