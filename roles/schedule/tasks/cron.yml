# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Write the crontabs
  ansible.builtin.template:
    src: crontab.j2
    dest: "{{ keyops_schedule_cron_dir }}/keyops-job-{{ item.name }}"
    mode: "0644"
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"
