# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Refuse mistakes in the inventory
  keyops.lifecycle.inventory_check:
    strict: "{{ keyops_strict }}"
    only_if_strict: true
  run_once: true

- name: Check the output directories
  ansible.builtin.import_tasks: ../../audit/tasks/folder.yml
  vars:
    __keyops_output_dirs:
      keyops_audit_dir: "{{ keyops_audit_dir }}"
      keyops_report_dir: "{{ keyops_report_dir }}"
      keyops_report_metrics_file: "{{ keyops_report_metrics_file | keyops.lifecycle.controller_path | dirname }}"

- name: Report the last audit
  keyops.lifecycle.fleet_report:
    audit_dir: "{{ keyops_audit_dir }}"
    report_dir: "{{ keyops_report_dir }}"
    title: "{{ keyops_report_title }}"
    metrics_file: "{{ keyops_report_metrics_file }}"
  run_once: true
  delegate_to: localhost
  become: false

- name: Warn of mistakes in the inventory
  keyops.lifecycle.inventory_check:
  run_once: true
  when: __keyops_has_warned_of_inventory is undefined and not (keyops_strict | bool)
