# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
---
argument_specs:
  main:
    short_description: Report the last audit as HTML, SARIF and metrics
    description:
      - Writes the result of the role audit as a self-contained page (C(report.html)), as C(audit.sarif) (SARIF 2.1.0),
        as C(cbom.json) (CycloneDX 1.6), as C(junit.xml) (JUnit XML), and as
        metrics for the Prometheus textfile collector. By default they are in the same directory as C(audit.json).
    options:
      keyops_audit_dir:
        description:
          - Directory on the controller for C(audit.json), the summaries in C(history), and the head of the
            event log. The default is C(keyops-audit) next to the inventory file or directory.
          - Required if the inventory is not a file or directory. It must be outside an inventory directory, because Ansible reads
            all files there.
        type: path
      keyops_report_dir:
        description: Directory on the controller for the report. The default is C(keyops_audit_dir).
        type: path
      keyops_report_title:
        description: Title of the page.
        type: str
        default: Private keys of the fleet
      keyops_report_metrics_file:
        description: File on the controller for the metrics. Its name must end with C(.prom).
        type: path
      keyops_strict:
        description:
          - Whether a host with an unknown variable of the prefix C(keyops_) fails before any change, instead of at the end of the
            run. That also stops its renewals, so set it only for the playbook C(validate).
        type: bool
        default: false
