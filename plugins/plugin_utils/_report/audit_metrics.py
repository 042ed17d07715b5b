# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit's numbers as metrics, in the text format of Prometheus' textfile collector."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.fleet_audit import Outcome
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds

_Samples = Iterable[tuple[Mapping[str, str], float]]


def render_metrics(audit: Outcome) -> str:
    """The file's text."""
    return "".join(f"{line}\n" for line in _write_lines(audit))


def _write_lines(audit: Outcome) -> Iterator[str]:
    summary = audit["summary"]
    by_id = summary["by_id"]
    by_severity = summary["findings"]
    keys = Counter((row["usage"] or "unknown", row["algorithm"] or "unknown") for row in audit["keys"])
    yield from _write_gauge(
        "findings", "Findings that are not accepted.", [({"severity": name}, by_severity[name]) for name in by_severity]
    )
    yield from _write_gauge(
        "findings_by_kind",
        "Findings that are not accepted, by kind.",
        [({"id": kind.id, "slug": kind.slug}, by_id.get(kind.id, 0)) for kind in finding_kinds.KINDS],
    )
    yield from _write_gauge("accepted_findings", "Accepted findings.", [({}, summary["accepted"])])
    yield from _write_gauge(
        "key_places",
        "Locations of private keys.",
        [({"usage": usage, "algorithm": algorithm}, count) for (usage, algorithm), count in sorted(keys.items())],
    )
    yield from _write_gauge("hosts", "Hosts in the scope of the audit.", [({}, summary["hosts"])])
    yield from _write_gauge("hosts_audited", "Hosts that were audited.", [({}, summary["hosts_audited"])])
    yield from _write_gauge(
        "encryption_keys", "Distinct encryption keys on the hosts.", [({}, summary["encryption_keys"])]
    )
    if summary["archived"] is not None:
        yield from _write_gauge(
            "archived_keys", "Encryption keys on the hosts that are archived.", [({}, summary["archived"])]
        )
    yield from _write_states(audit)
    yield from _write_gauge("time_seconds", "Time of the audit.", [({}, times.parse(audit["time"]).timestamp())])


def _write_states(audit: Outcome) -> Iterator[str]:
    """Outcomes of earlier releases have neither of these."""
    summary = audit["summary"]
    if "expired_certificates" in summary:
        samples = [
            ({"state": "expired"}, summary["expired_certificates"]),
            ({"state": "expiring"}, summary["expiring_certificates"]),
        ]
        yield from _write_gauge(
            "certificates", "Certificates of declared keys that have expired or soon will.", samples
        )
    status = audit.get("status")
    if status:
        counts = cast("Mapping[str, int]", status["counts"])  # mypy types the values of any TypedDict as object
        samples = [({"state": state}, count) for state, count in counts.items()]
        yield from _write_gauge("recoverability", "Archived keys; at_risk is a subset of recoverable.", samples)


def _write_gauge(name: str, help_text: str, samples: _Samples) -> Iterator[str]:
    yield f"# HELP keyops_audit_{name} {help_text}"
    yield f"# TYPE keyops_audit_{name} gauge"
    for labels, value in samples:
        written = ",".join(f'{label}="{_escape(text)}"' for label, text in labels.items())
        yield f"keyops_audit_{name}{{{written}}} {value:.15g}" if written else f"keyops_audit_{name} {value:.15g}"


def _escape(text: str) -> str:
    return text.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n")
