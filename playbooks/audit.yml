# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
# Audit all hosts, report, and fail at a chosen severity: ansible-playbook -i inventory keyops.lifecycle.audit
- name: Require a host to work on
  ansible.builtin.import_playbook: imports/check_hosts.yml
  vars:
    __keyops_result_of: audit
    __keyops_runs_on: hosts
    __keyops_owes_verdict: true

- name: Audit and report
  hosts: "{{ keyops_hosts | default('all:!localhost') }}"
  # The audit evaluates all hosts together, whatever strategy ansible.cfg sets.
  strategy: ansible.builtin.linear
  gather_facts: false
  tasks:
    - name: Report, and save the result even after a failure
      block:
        - name: Audit
          ansible.builtin.import_role:
            name: keyops.lifecycle.audit
            rolespec_validate: false  # it would cost a task per host; the role's first task and the scan validate the variables
          vars:
            keyops_audit_verdict: false

        - name: Report
          ansible.builtin.import_role:
            name: keyops.lifecycle.report
            rolespec_validate: false  # the module validates the variables that it uses
          vars:
            __keyops_has_warned_of_inventory: true

        - name: Show the findings
          keyops.lifecycle._report:
            msg: "{{ __keyops_lines.splitlines() }}"
          vars:
            __keyops_lines: |-
              {% set audit = keyops_audit.audit %}
              {% set total = audit.summary.findings.values() | sum %}
              {{ audit.summary['keys'] }} key(s) on {{ audit.summary.hosts_audited }} of {{ audit.summary.hosts }} host(s), {{ total }} finding(s).
              {% if audit.status %}
              Archived keys: {{ audit.status.counts.recoverable }} recoverable, {{ audit.status.counts.not_recoverable }} not recoverable.
              {% endif %}
              {% for note in audit.notes %}
              Note: {{ note }}
              {% endfor %}
              {% for row in audit.findings[:10] %}
              {{ row.severity }} {{ row.id }} {{ [row.host or 'vault', row.place] | select | join(':') }}: {{ row.title }}
              {% endfor %}
              {{ (total - 10) ~ ' more finding(s) are in the report.' if total > 10 else '' }}
          run_once: true

        - name: Fail if a finding reaches keyops_audit_fail_at
          ansible.builtin.import_role:
            name: keyops.lifecycle.audit
            tasks_from: verdict.yml
          vars:
            __keyops_audit_reported: true
      always:
        - name: Save the job's result
          keyops.lifecycle._finish_run:
            result_of: audit
          run_once: true
