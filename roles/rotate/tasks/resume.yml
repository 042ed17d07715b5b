# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Process the keys
  ansible.builtin.import_tasks: keys.yml
  vars:
    __keyops_previous:
      progress: "{{ keyops_rotation.progress }}"
      certify_problems: "{{ __keyops_certify_problems | default({}) }}"
      notification: "{{ keyops_rotation.notification | default(__keyops_services.notification) | default({}) }}"

- name: Run the next round
  ansible.builtin.include_tasks: round.yml
  when: __keyops_requests.resumes or __keyops_requests.served | length > 0
