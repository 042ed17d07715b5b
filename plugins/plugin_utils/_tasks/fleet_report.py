# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the module fleet_report. The report is built from an audit's files, so no Ansible template processes its data."""

from __future__ import annotations

import os

from ...module_utils._base.errors import OptionError
from ...module_utils._protocol import fleet_report as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.recoverability.collector import pause_garbage_collector
from .._oversight.report import audit_files
from .._oversight.report.audit_cbom import build_cbom
from .._oversight.report.audit_junit import stream_junit
from .._oversight.report.audit_metrics import render_metrics
from .._oversight.report.audit_sarif import build_sarif
from .._oversight.report.report_page import render_page

_METRICS_MODE = 0o644


@pause_garbage_collector()
def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Write the HTML report, the SARIF log, the CBOM, JUnit XML and the Prometheus metrics for the last stored audit.

    Raises:
        FileError: A file of the audit is damaged, or a file cannot be written.
        OptionError: A path is not absolute, or no audit is stored.
    """
    params = task.params
    audit_dir = audit_files.require_absolute(params["audit_dir"], "audit_dir")
    report_dir = audit_files.require_absolute(params["report_dir"] or audit_dir, "report_dir")
    metrics_file = params["metrics_file"] or f"{report_dir}/keyops_audit.prom"
    metrics_file = audit_files.require_absolute(metrics_file, "metrics_file")

    outcome = audit_files.read_outcome(audit_dir)
    if outcome is None:
        if task.check_mode:  # An audit in check mode stores nothing.
            return {"changed": False, "files": []}
        raise OptionError(f"audit_dir: there is no {audit_dir}/{audit_files.OUTCOME}; run the role audit first")
    history = audit_files.read_history(audit_dir)

    files = [
        audit_files.build_text_file(f"{report_dir}/report.html", render_page(outcome, history, params["title"])),
        audit_files.build_streamed_json_file(f"{report_dir}/audit.sarif", lambda: build_sarif(outcome, iter)),
        audit_files.build_streamed_json_file(f"{report_dir}/cbom.json", lambda: build_cbom(outcome, iter)),
        audit_files.build_text_file(metrics_file, render_metrics(outcome), _METRICS_MODE),
        audit_files.build_streamed_text_file(f"{report_dir}/junit.xml", lambda: stream_junit(outcome)),
    ]
    if os.path.realpath(report_dir) != os.path.realpath(audit_dir):
        files.append(audit_files.build_streamed_json_file(f"{report_dir}/{audit_files.OUTCOME}", lambda: outcome))

    changed_files = audit_files.list_differing(files)
    if changed_files and not task.check_mode:
        audit_files.create_private_directory(report_dir)
        audit_files.write_files(changed_files)
    return {"changed": bool(changed_files), "files": [file.path for file in files]}
