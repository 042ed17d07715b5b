# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true  # not run_once: each host must fail here, since later tasks use Ansible's own modules

- name: Validate the jobs
  ansible.builtin.import_tasks: preflight.yml

- name: Install the runner
  ansible.builtin.import_tasks: install.yml
  when: __keyops_schedule_present | length > 0

- name: Configure the jobs
  ansible.builtin.import_tasks: configure.yml

- name: Remove obsolete job files
  ansible.builtin.import_tasks: remove.yml

- name: Run the jobs with systemd
  ansible.builtin.import_tasks: systemd.yml
  when: __keyops_schedule_systemd | bool

- name: Run the jobs with cron
  ansible.builtin.import_tasks: cron.yml
  when: not (__keyops_schedule_systemd | bool)

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: not (keyops_strict | bool)
