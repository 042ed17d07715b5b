#!/usr/bin/python
# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the last audit as an HTML report, SARIF and Prometheus metrics."""

from __future__ import annotations

DOCUMENTATION = r"""
module: fleet_report
short_description: "Internal: Write the last audit as an HTML report, SARIF and Prometheus metrics"
version_added: 1.0.0
description:
  - Runs on the controller only. It reads the result that M(keyops.lifecycle.fleet_audit) saved in O(audit_dir), and
    writes an HTML page, SARIF 2.1.0, JUnit XML, a CycloneDX 1.6 CBOM and metrics for Prometheus. It does not use
    Ansible templating, so it is fast even for large fleets.
  - Each file is written atomically. If a saved audit file is damaged, the error names it.
options:
  audit_dir:
    description: The O(keyops.lifecycle.fleet_audit#module:outcome_dir) of the audit.
    type: path
    required: true
  report_dir:
    description:
      - Directory for C(report.html), C(audit.sarif), C(junit.xml), C(cbom.json) and, unless it is O(audit_dir), a copy
        of C(audit.json). Only their owner can read the directory and these files. The default is O(audit_dir).
    type: path
  title:
    description: Title of the page.
    type: str
    default: Private keys of the fleet
  metrics_file:
    description:
      - File for the metrics, with the mode 0644. Its directory must exist. The default is C(keyops_audit.prom) in
        O(report_dir).
    type: path
extends_documentation_fragment:
  - keyops.lifecycle.attributes
attributes:
  diff_mode:
    description: The files are large, so no diff is returned.
    support: none
seealso:
  - module: keyops.lifecycle.fleet_audit
author:
  - keyops.lifecycle maintainers (@keyops)
"""

EXAMPLES = r"""
- name: Report the last audit
  keyops.lifecycle.fleet_report:
    audit_dir: /srv/audits/production
    report_dir: /srv/reports
    metrics_file: /var/lib/node_exporter/keyops_audit.prom
  run_once: true
"""

RETURN = r"""
files:
  description: Paths of the report's files. Empty in check mode if no audit has been saved yet.
  returned: success
  type: list
  elements: str
error_class:
  description: Class of the error, stable across releases.
  returned: on failure
  type: str
"""

from ..module_utils._module import fail_as_controller_only

ARGUMENT_SPEC = {
    "audit_dir": {"type": "path", "required": True},
    "report_dir": {"type": "path"},
    "title": {"type": "str", "default": "Private keys of the fleet"},
    "metrics_file": {"type": "path"},
}


def main() -> None:
    """Fail with an explanation, since this module runs only through its action plugin."""
    fail_as_controller_only(ARGUMENT_SPEC)


if __name__ == "__main__":
    main()
