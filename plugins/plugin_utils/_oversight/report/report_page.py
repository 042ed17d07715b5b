# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Render the audit as one self-contained HTML page, which works offline and opens no network connection.

Subjects, paths and reasons are untrusted text. Three measures prevent them from being executed: the template escapes
every value (autoescape), no value appears inside a script or style, and the page's Content-Security-Policy allows one
script, identified by its digest, and loads nothing.
"""

from __future__ import annotations

import base64
import hashlib
from collections import Counter
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any

from ....module_utils._base.errors import record_missing_library
from ....module_utils._protocol.fleet_audit import FindingRow, HistoryEntry, HostRow, KeyRow, Outcome
from ..audit.finding_kinds import SEVERITIES
from ..status import screen
from . import finding_groups, quantum_risk, report_verdict
from .report_charts import WIDTH, draw_charts, explain_missing_charts

try:
    import jinja2
    import markupsafe
except ImportError as error:
    record_missing_library(error)

_DIRECTORY = Path(__file__).parent
#: The most rows in one table, because more would slow down a browser. The page gives the total; audit.json has all.
_MAX_ROWS = 5_000
#: The most hosts that get their own section, and the most rows in each such section.
_MAX_HOSTS = 300
_MAX_HOST_ROWS = 50
#: The most rows in the table of quantum-vulnerable keys; cbom.json has all.
_MAX_QUANTUM_ROWS = 500


class _HostSection(HostRow):
    """The values that the template shows in one host's section."""

    number: int
    rows: list[KeyRow]
    finding_groups: list[list[FindingRow]]
    #: The number of findings that are not accepted, by severity.
    counts: Counter[str]


def render_page(audit: Outcome, history: Sequence[HistoryEntry], title: str) -> str:
    """Render the HTML report of an audit.

    Args:
        audit: The content of audit.json.
        history: The time and summary of past audits, the oldest first.
    """
    script = (_DIRECTORY / "report_page.js").read_text("utf-8")
    style = (_DIRECTORY / "report_page.css").read_text("utf-8")
    script_digest = hashlib.sha256(script.encode()).digest()
    charts = draw_charts(audit, history)

    status_sections = []
    status = audit.get("status")
    if status:
        status_sections = screen.list_sections(status)

    return _load_template().render(
        audit=audit,
        title=title,
        verdict=report_verdict.assess(audit),
        status=status_sections,
        charts=charts,
        chart_width=WIDTH,
        missing=explain_missing_charts(charts, audit),
        severities=list(reversed(SEVERITIES)),
        findings=audit["findings"][:_MAX_ROWS],
        finding_groups=finding_groups.group(audit["findings"][:_MAX_ROWS]),
        people=audit.get("people", []),
        recoveries=audit.get("recoveries", []),
        keys=audit["keys"][:_MAX_ROWS],
        quantum=quantum_risk.assess(audit["keys"]),
        most_quantum_rows=_MAX_QUANTUM_ROWS,
        most=_MAX_ROWS,
        most_host_rows=_MAX_HOST_ROWS,
        hosts=_build_host_sections(audit),
        script=_mark_safe(script),
        style=_mark_safe(style),
        digest=base64.b64encode(script_digest).decode(),
    )


def _build_host_sections(audit: Outcome) -> list[_HostSection]:
    """Collect the keys and findings for each host's section of the HTML report."""
    keys_by_host: dict[str, list[KeyRow]] = {}
    for key in audit["keys"]:
        keys_by_host.setdefault(key["host"], []).append(key)

    findings_by_host: dict[str, list[FindingRow]] = {}
    for finding in audit["findings"]:
        findings_by_host.setdefault(finding["host"], []).append(finding)

    sections: list[_HostSection] = []
    for number, host in enumerate(audit["hosts"][:_MAX_HOSTS]):
        keys = keys_by_host.get(host["host"], [])
        findings = findings_by_host.get(host["host"], [])
        counts = Counter(finding["severity"] for finding in findings if not finding["accepted"])
        groups = finding_groups.group(findings)
        sections.append({**host, "number": number, "rows": keys, "finding_groups": groups, "counts": counts})
    return sections


@cache
def _load_template() -> jinja2.Template:
    """Load the report's Jinja template, with automatic HTML escaping."""

    class Environment(jinja2.Environment):
        """A Jinja environment that looks up dictionary items before attributes.

        The rows are dictionaries, and Jinja's default order would take a third of the rendering time.
        """

        def getattr(self, obj: Any, attribute: str) -> Any:
            """Resolve ``obj.attribute`` in a template, trying a dictionary item first."""
            if isinstance(obj, dict) and attribute in obj:
                return obj[attribute]
            return super().getattr(obj, attribute)

    environment = Environment(
        loader=jinja2.FileSystemLoader(_DIRECTORY),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["words"] = lambda text: str(text).replace("_", " ")
    return environment.get_template("report_page.html.j2")


def _mark_safe(text: str) -> object:
    """Exempt the report's own style sheet or script from HTML escaping. Never call this with anything else."""
    return markupsafe.Markup(text)  # noqa: S704  # a file from this directory, never a value from the audit
