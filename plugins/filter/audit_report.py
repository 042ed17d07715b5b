# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert the result of a fleet audit to HTML, SARIF or metrics."""

from __future__ import annotations

DOCUMENTATION = r"""
name: audit_report
short_description: Convert the result of a fleet audit to HTML, SARIF or metrics
version_added: 1.0.0
description:
  - Converts the value C(audit) that M(keyops.lifecycle.fleet_audit) returns to an HTML page, SARIF 2.1.0, Prometheus
    metrics, JUnit XML, or a cryptography bill of materials in CycloneDX 1.6.
  - The page is self-contained and makes no network requests. All values are escaped.
author: keyops.lifecycle maintainers (@keyops)
positional: form, history, title
options:
  _input:
    description: The audit result, as stored in C(audit.json).
    type: dict
    required: true
  form:
    description: The output format. V(cbom) was added in version 1.1.0, and V(junit) in 1.3.0.
    type: str
    choices: [page, sarif, metrics, cbom, junit]
    required: true
  history:
    description: C(time) and C(summary) of past audits, oldest first, for the page's history chart.
    type: list
    elements: dict
    default: []
  title:
    description: Title of the page.
    type: str
    default: Private keys
"""

EXAMPLES = r"""
- name: Write the page
  ansible.builtin.copy:
    content: "{{ judged.audit | keyops.lifecycle.audit_report('page') }}"
    dest: /srv/reports/keys.html
    mode: "0600"
  delegate_to: localhost
"""

RETURN = r"""
_value:
  description: Text of the page, the metrics or the XML; for V(sarif) and V(cbom) a dictionary.
  type: raw
"""

from collections.abc import Callable, Mapping, Sequence

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._protocol.fleet_audit import HistoryEntry, Outcome

_FORMS = ("page", "sarif", "metrics", "cbom", "junit")


def audit_report(
    audit: Outcome, form: str, history: Sequence[HistoryEntry] = (), title: str = "Private keys"
) -> object:
    """Render the result of the module fleet_audit as an HTML page, SARIF, Prometheus metrics, a CBOM or JUnit XML.

    Args:
        form: ``page``, ``sarif``, ``metrics``, ``cbom`` or ``junit``.
        history: The summaries of past audits, for the chart on the HTML page.

    Raises:
        AnsibleTemplatePluginError: The form is unknown, or the value is not an audit result of this version.
    """
    # Imported here: Ansible loads all filters together, and these modules would add about 250 ms to every run.
    from ..plugin_utils._oversight.audit.audit_outcome import FORMAT
    from ..plugin_utils._oversight.report.audit_cbom import build_cbom
    from ..plugin_utils._oversight.report.audit_junit import stream_junit
    from ..plugin_utils._oversight.report.audit_metrics import render_metrics
    from ..plugin_utils._oversight.report.audit_sarif import build_sarif
    from ..plugin_utils._oversight.report.report_page import render_page

    if form not in _FORMS:
        raise AnsibleTemplatePluginError(f"audit_report: form must be one of {', '.join(_FORMS)}, not {form!r}")
    if not isinstance(audit, Mapping) or audit.get("format") != FORMAT:
        raise AnsibleTemplatePluginError(f"audit_report: expected a result of fleet_audit in the format {FORMAT}")
    if form == "page":
        return render_page(audit, history, title)
    if form == "junit":
        return "".join(stream_junit(audit))
    if form == "cbom":
        return build_cbom(audit)
    return build_sarif(audit) if form == "sarif" else render_metrics(audit)


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"audit_report": audit_report}
