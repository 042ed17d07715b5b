# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Install cron
  ansible.builtin.package:
    name: >-
      {{ [keyops_schedule_packages] | flatten | map('regex_replace', '^cron$', 'cronie') | list
         if ansible_facts.pkg_mgr in ['dnf', 'dnf5', 'zypper', 'apk'] else keyops_schedule_packages }}
    state: present
  when:
    - not (__keyops_schedule_systemd | bool)
    - keyops_schedule_packages | length > 0

- name: Create the directories
  ansible.builtin.file:
    path: "{{ item }}"
    state: directory
    mode: "0755"
  loop:
    - "{{ keyops_schedule_library_dir }}/keyops_job"
    - "{{ keyops_schedule_config_dir }}"
    - "{{ keyops_schedule_state_dir }}"
    - "{{ keyops_schedule_log_dir }}"

- name: Create the metrics directory
  ansible.builtin.file:
    path: "{{ keyops_schedule_metrics_dir }}"
    state: directory
    owner: root
    mode: "0755"

- name: Install the runner
  ansible.builtin.copy:
    src: keyops_job/
    dest: "{{ keyops_schedule_library_dir }}/keyops_job/"
    mode: "0644"
    directory_mode: "0755"
