# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# One pass for each level of CAs, from the root down. Each starts when all hosts have finished the one before.
- name: Process the keys
  ansible.builtin.import_tasks: keys.yml
  vars:
    __keyops_previous:
      progress: "{{ keyops_rotation.progress }}"
      starts_ca_pass: true

- name: Run the tasks that this level needs
  ansible.builtin.include_tasks: round.yml
  when: __keyops_requests.resumes or __keyops_requests.served | length > 0

- name: Continue with the next level
  ansible.builtin.include_tasks: below_cas.yml
  when: __keyops_waits_for_cas | bool
