# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
- name: Check the findings against keyops_audit_fail_at
  ansible.builtin.assert:
    that: not keyops_audit.reached
    fail_msg: >-
      The audit failed because a finding reaches the severity limit {{ keyops_audit_fail_at }} (keyops_audit_fail_at).
      Findings: {% for name, count in keyops_audit.audit.summary.findings.items() | reverse if count -%}
      {{ count }} {{ name }}{{ '' if loop.last else ', ' }}{% endfor %}. The most severe:
      {% for item in (keyops_audit.audit.findings | selectattr('accepted', 'none') | list)[:5] -%}
      {{ item.id }} {{ item.title }} ({{ item.host or 'vault' }}{{ ':' if item.place else '' }}{{ item.place }}){{ '' if loop.last else '; ' }}
      {%- endfor %}. {{ 'In check mode, nothing was written or frozen' if ansible_check_mode
      else ('For all findings and their remedies, open %s/report.html' | format(keyops_report_dir | default(keyops_audit_dir, true)))
      if __keyops_audit_reported | default(false) else ('All findings are in %s/audit.json' | format(keyops_audit_dir)) }}.
    quiet: true
  run_once: true
  delegate_to: localhost
  become: false
