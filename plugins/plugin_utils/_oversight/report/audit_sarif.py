# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert the audit's findings to SARIF 2.1.0 (an OASIS standard), for code scanning, ticket systems and dashboards.

Every result has a physical location, because GitHub rejects the whole file otherwise, as it does for a URI with a
scheme other than ``file``. Accepted findings are included with a suppression, so that consumers keep their history.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any
from urllib.parse import quote

from ....module_utils._protocol.fleet_audit import FindingRow, Outcome
from ..audit import finding_kinds

_SCHEMA = "https://docs.oasis-open.org/sarif/sarif/v2.1.0/errata01/os/schemas/sarif-schema-2.1.0.json"
_LEVELS = {"info": "note", "low": "note", "medium": "warning", "high": "error", "critical": "error"}
#: By severity, the score from 0 to 10 that code scanning services use.
_SCORES = {"info": "0.5", "low": "3.0", "medium": "5.5", "high": "8.0", "critical": "9.5"}

#: A JSON object whose members the SARIF schema defines. It is only written, never read.
SarifObject = dict[str, Any]


def build_sarif(audit: Outcome, collect: Callable[[Iterator[SarifObject]], object] = list) -> SarifObject:
    """Build the SARIF log for an audit's findings.

    Args:
        collect: Converts the iterator of results. Pass ``iter`` to stream them instead of building a list in memory.
    """
    rule_indexes = {kind.id: index for index, kind in enumerate(finding_kinds.KINDS)}
    results = (_build_result(row, rule_indexes) for row in audit["findings"])
    driver = {
        "name": "keyops.lifecycle fleet audit",
        "rules": [_build_rule(kind) for kind in finding_kinds.KINDS],
    }
    run = {
        "tool": {"driver": driver},
        "automationDetails": {"id": f"keyops-fleet-audit/{audit['time']}"},
        "invocations": [{"executionSuccessful": True, "endTimeUtc": audit["time"]}],
        "results": collect(results),
    }
    return {"$schema": _SCHEMA, "version": "2.1.0", "runs": [run]}


def _build_rule(kind: finding_kinds.Kind) -> SarifObject:
    """Build the SARIF rule for one kind of finding."""
    return {
        "id": kind.id,
        "name": "".join(part.capitalize() for part in kind.slug.split("-")),
        "shortDescription": {"text": kind.title},
        "help": {"text": kind.remedy},
        "defaultConfiguration": {"level": _LEVELS[kind.severity]},
        "properties": {"tags": ["security", "pki"], "security-severity": _SCORES[kind.severity]},
    }


def _build_result(row: FindingRow, rule_indexes: Mapping[str, int]) -> SarifObject:
    """Build the SARIF result for one audit finding, with a suppression if the operator has accepted the finding."""
    result = {
        "ruleId": row["id"],
        "ruleIndex": rule_indexes[row["id"]],
        "level": _LEVELS[row["severity"]],
        "message": {"text": f"{row['title']}: {row['detail']}. {row['remedy']}"},
        "locations": [_build_location(row)],
        "partialFingerprints": {"keyopsFinding/v1": row["fingerprint"]},
        "properties": {"severity": row["severity"], "host": row["host"], "keyId": row["key_id"]},
    }
    acceptance = row["accepted"]
    if acceptance:
        justification = f"{acceptance['reason']} (until {acceptance['expires']})"
        result["suppressions"] = [{"kind": "external", "status": "accepted", "justification": justification}]
    return result


def _build_location(row: FindingRow) -> SarifObject:
    """Build a finding's SARIF location."""
    name = f"{row['host'] or 'vault'}:{row['place']}"
    return {
        "logicalLocations": [{"fullyQualifiedName": name, "kind": "resource"}],
        "physicalLocation": {"artifactLocation": {"uri": _build_uri(row)}},
    }


def _build_uri(row: FindingRow) -> str:
    """Return ``file://HOST/PATH`` (RFC 8089) for a file on a host; otherwise ``hosts/HOST`` or ``vault``."""
    if not row["host"]:
        return "vault"
    host = quote(row["host"], safe="")
    if not row["place"].startswith("/"):
        return f"hosts/{host}"
    path = quote(row["place"].encode("utf-8", "surrogatepass"))
    return f"file://{host}{path}"
