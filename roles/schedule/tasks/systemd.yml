# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Write the services
  ansible.builtin.template:
    src: job.service.j2
    dest: "{{ keyops_schedule_units_dir }}/keyops-job-{{ item.name }}.service"
    mode: "0644"
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"

- name: Write the timers
  ansible.builtin.template:
    src: job.timer.j2
    dest: "{{ keyops_schedule_units_dir }}/keyops-job-{{ item.name }}.timer"
    mode: "0644"
  register: __keyops_schedule_timers
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"

- name: Reload systemd
  ansible.builtin.systemd_service:
    daemon_reload: true
  when: keyops_schedule_start | bool

- name: Start the timers, and restart those that changed
  ansible.builtin.systemd_service:
    name: "keyops-job-{{ timer.item.name }}.timer"
    state: "{{ (timer is changed) | ternary('restarted', 'started') }}"
    enabled: true
  loop: "{{ __keyops_schedule_timers.results }}"
  loop_control:
    loop_var: timer
    label: "{{ timer.item.name }}"
  when: keyops_schedule_start | bool
