# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Create the jobs' state and log directories
  ansible.builtin.file:
    path: "{{ item.0 }}/{{ item.1.name }}"
    state: directory
    owner: "{{ item.1.user }}"
    mode: "0700"
  loop: "{{ [keyops_schedule_state_dir, keyops_schedule_log_dir] | product(__keyops_schedule_present) }}"
  loop_control:
    label: "{{ item.0 }}/{{ item.1.name }}"

# Each user can write only the metrics files of their own jobs, and cannot create other files in the directory.
- name: Create the jobs' metrics files
  ansible.builtin.file:
    path: "{{ keyops_schedule_metrics_dir }}/keyops_{{ item.name }}.prom"
    state: touch
    access_time: preserve
    modification_time: preserve
    owner: "{{ item.user }}"
    mode: "0644"
    follow: false
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"

- name: Test the jobs
  ansible.builtin.include_tasks: try.yml
  when: keyops_schedule_start | bool

- name: Write the jobs' configurations
  ansible.builtin.template:
    src: job.json.j2
    dest: "{{ keyops_schedule_config_dir }}/{{ item.name }}.json"
    owner: "{{ item.user }}"
    mode: "0400"
  loop: "{{ __keyops_schedule_present }}"
  loop_control:
    label: "{{ item.name }}"
