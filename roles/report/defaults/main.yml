# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Next to the inventory. It is never inside an inventory directory, where Ansible would parse every file.
keyops_audit_dir: >-
  {%- set place = namespace(folder=inventory_dir | default('', true) | string) -%}
  {%- for source in ansible_inventory_sources | default([]) | select('directory') | sort | reverse
        if (place.folder ~ '/').startswith(source.rstrip('/') ~ '/') -%}
  {%- set place.folder = source.rstrip('/') | dirname -%}
  {%- endfor -%}
  {{ (place.folder.rstrip('/') ~ '/keyops-audit') if place.folder.startswith('/') else '' }}
keyops_report_dir: "{{ keyops_audit_dir }}"
keyops_report_title: Private keys of the fleet
keyops_report_metrics_file: "{{ keyops_report_dir }}/keyops_audit.prom"
keyops_strict: false
