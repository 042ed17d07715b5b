# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Run the tasks that the rotation needs
  ansible.builtin.import_tasks: round.yml

- name: Renew the CRLs of the CAs on tokens and other hosts
  ansible.builtin.include_role:
    name: keyops.lifecycle.certify
    tasks_from: crls.yml
  when: keyops_rotation.progress.crls | default(false)
