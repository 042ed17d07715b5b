# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format the audit's counts as metrics for the textfile collector of Prometheus."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import cast

from ....module_utils._base.formats import times
from ....module_utils._protocol.fleet_audit import Outcome
from ..audit import finding_kinds
from ..status import deliveries

#: The labels and value of each sample of one metric.
_Samples = Iterable[tuple[Mapping[str, str], float]]


def render_metrics(audit: Outcome) -> str:
    """Return an audit's metrics in the Prometheus text format."""
    return "".join(f"{line}\n" for line in _format_metrics(audit))


def _format_metrics(audit: Outcome) -> Iterator[str]:
    """Yield the lines of all Prometheus metrics for an audit."""
    summary = audit["summary"]
    counts_by_id = summary["by_id"]

    by_severity = [({"severity": severity}, count) for severity, count in summary["findings"].items()]
    yield from _format_gauge("findings", "Findings that are not accepted.", by_severity)

    by_kind = []
    for kind in finding_kinds.KINDS:
        by_kind.append(({"id": kind.id, "slug": kind.slug}, counts_by_id.get(kind.id, 0)))
    yield from _format_gauge("findings_by_kind", "Findings that are not accepted, by kind.", by_kind)
    yield from _format_single_gauge("accepted_findings", "Accepted findings.", summary["accepted"])

    key_counts = Counter((row["usage"] or "unknown", row["algorithm"] or "unknown") for row in audit["keys"])
    by_key_type = []
    for (usage, algorithm), count in sorted(key_counts.items()):
        by_key_type.append(({"usage": usage, "algorithm": algorithm}, count))
    yield from _format_gauge("key_places", "Locations of private keys.", by_key_type)

    yield from _format_single_gauge("hosts", "Hosts in the scope of the audit.", summary["hosts"])
    yield from _format_single_gauge("hosts_audited", "Hosts that were audited.", summary["hosts_audited"])
    yield from _format_single_gauge(
        "encryption_keys", "Distinct encryption keys on the hosts.", summary["encryption_keys"]
    )
    if summary["archived"] is not None:
        yield from _format_single_gauge(
            "archived_keys", "Encryption keys on the hosts that are archived.", summary["archived"]
        )

    yield from _format_state_metrics(audit)
    yield from _format_delivery_metrics(audit)
    yield from _format_single_gauge("time_seconds", "Time of the audit.", times.parse(audit["time"]).timestamp())


def _format_state_metrics(audit: Outcome) -> Iterator[str]:
    """Yield Prometheus lines with the numbers of expired and expiring certificates, and of recoverable archived keys.

    A metric is left out if the audit result lacks its data, as the results of earlier releases do.
    """
    summary = audit["summary"]
    if "expired_certificates" in summary:
        samples = [
            ({"state": "expired"}, summary["expired_certificates"]),
            ({"state": "expiring"}, summary["expiring_certificates"]),
        ]
        yield from _format_gauge(
            "certificates", "Certificates of declared or provisioned keys that have expired or soon will.", samples
        )

    status = audit.get("status")
    if status:
        counts = cast("Mapping[str, int]", status["counts"])  # mypy types the values of any TypedDict as object
        samples = [({"state": state}, count) for state, count in counts.items()]
        yield from _format_gauge("recoverability", "Archived keys; at_risk is a subset of recoverable.", samples)


def _format_delivery_metrics(audit: Outcome) -> Iterator[str]:
    """Yield the totals of the delivered certificates, if there are any. No label has an owner's name."""
    rows = audit.get("delivered_certificates")
    if not rows:
        return
    samples = [({"state": state}, count) for state, count in deliveries.count_states(rows).items()]
    yield from _format_gauge("delivered_certificates", "Latest delivered certificates of current owners.", samples)

    expiry_times = [row["expires"] for row in rows if row["state"] in ("valid", "due", "unrecoverable", "overdue")]
    if expiry_times:
        seconds = times.parse(min(expiry_times)).timestamp()
        yield from _format_single_gauge("delivered_expiry_seconds", "When the next of them expires.", seconds)


def _format_single_gauge(name: str, help_text: str, value: float) -> Iterator[str]:
    """Yield the lines of a Prometheus gauge that has one sample without labels."""
    yield from _format_gauge(name, help_text, [({}, value)])


def _format_gauge(name: str, help_text: str, samples: _Samples) -> Iterator[str]:
    """Yield the HELP, TYPE and sample lines of one Prometheus gauge."""
    yield f"# HELP keyops_audit_{name} {help_text}"
    yield f"# TYPE keyops_audit_{name} gauge"
    for labels, value in samples:
        if labels:
            label_list = ",".join(f'{label}="{_escape(text)}"' for label, text in labels.items())
            yield f"keyops_audit_{name}{{{label_list}}} {value:.15g}"
        else:
            yield f"keyops_audit_{name} {value:.15g}"


def _escape(text: str) -> str:
    """Escape a label value for the Prometheus text format."""
    return text.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n")
