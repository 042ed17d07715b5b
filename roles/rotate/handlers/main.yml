# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# The role notifies this topic if your play listens to it, or if it cannot find that out. Ansible fails if a topic has no handler at all.
- name: Accept the notification of rotated keys
  ansible.builtin.meta: noop
  listen: keyops key rotated
