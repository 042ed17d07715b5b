# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find PKCS#11 tokens that do not enforce a security property, and hosts whose tokens could not be probed."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from ..host_survey import host_rows, reading
from . import finding_kinds
from .fleet_facts import Finding

#: The most failing probes that are reported for one host.
_MAX_FAILING_PROBES = 1000


@dataclass(frozen=True)
class ProbeResults:
    """The results of probing one host's tokens.

    Attributes:
        failing: The token label, probe name and detail of each failing probe.
        problem: The reason why results are missing, or None.
    """

    failing: tuple[tuple[str, str, str], ...] = ()
    problem: str | None = None


def read_probes(result: Any) -> ProbeResults:
    """Extract the failed security tests of PKCS#11 tokens from one host's untrusted result of hsm_info."""
    problem = reading.explain_failure(result)
    if problem:
        return ProbeResults(problem=problem)

    reader = host_rows.RowReader(result)
    failing = []
    for row in reader.read_rows("results", dict):
        for token in reader.list_dicts(row, "tokens"):
            for probe in reader.list_dicts(token, "probe"):
                if probe.get("outcome") == "fails":
                    label = host_rows.read_text(token.get("label")) or ""
                    name = host_rows.read_text(probe.get("name")) or ""
                    detail = host_rows.read_text(probe.get("detail")) or ""
                    failing.append((label, name, detail))

    reader.excess_count += len(failing[_MAX_FAILING_PROBES:])
    return ProbeResults(tuple(failing[:_MAX_FAILING_PROBES]), reader.problem)


def find_token_problems(
    results_by_host: Mapping[str, Any], already_reported: frozenset[str] = frozenset()
) -> Iterator[Finding]:
    """Yield findings for security properties that a token does not enforce, and for tokens that could not be tested.

    Args:
        results_by_host: The results of hsm_info. A host without tokens has no result, or a skipped one.
        already_reported: The hosts that are already reported as not audited.
    """
    for host, result in sorted(results_by_host.items()):
        if not result or (isinstance(result, Mapping) and result.get("skipped")):
            continue

        probes = read_probes(result)
        if probes.problem and host not in already_reported:
            detail = f"its tokens: {probes.problem}"
            yield Finding(finding_kinds.HOST_NOT_AUDITED, str(host), detail=detail, subject="tokens")
        for label, name, detail in probes.failing:
            location = f"pkcs11:token={label}"
            yield Finding(finding_kinds.TOKEN_UNSOUND, str(host), location, detail=f"{name}: {detail}", subject=name)
