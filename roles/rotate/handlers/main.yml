# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Handlers of your own play can listen to the same topic. keyops_rotation.switched has the keys.
- name: Tell the services of their new keys
  ansible.builtin.include_tasks: "{{ keyops_rotation_notify }}"
  vars:
    keyops_switched: "{{ __keyops_switch.results | selectattr('changed') }}"
  when: keyops_rotation_notify is defined
  listen: keyops key rotated
