# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the remedies of the audit's findings, with the steps that a program can follow (``_base/remedies.py``)."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.common import RemedyRow
from ....module_utils._protocol.fleet_audit import FindingRow
from . import finding_kinds, finding_steps
from .fleet_facts import Finding

_LOST_HEAD = re.compile(r"\(digest ([0-9a-f]{64})\)")


def list_remedies(rows: Iterable[FindingRow], findings: Iterable[Finding]) -> Iterator[Remedy]:
    """Yield the remedies of the rows, which describe some of the ``findings``."""
    by_fingerprint = {finding.fingerprint: finding for finding in findings}
    for row in rows:
        finding = by_fingerprint[row["fingerprint"]]
        for step in _list_steps(finding):
            yield _complete(step, row)
        if finding.kind is finding_kinds.LOG_WENT_BACK:
            for digest in _LOST_HEAD.findall(row["detail"]):
                yield offer("list it in keyops_known_lost_heads", "accept_lost_head", digest=digest)


def _list_steps(finding: Finding) -> tuple[RemedyRow, ...]:
    if not finding.remedy:
        return finding.kind.list_steps()
    return finding.remedy.steps if isinstance(finding.remedy, Remedy) else ()


def _complete(step: RemedyRow, row: FindingRow) -> Remedy:
    """Return a step with the finding's values in place of the placeholders."""
    members = {
        name: value.format_map(row) if value in finding_steps.PLACEHOLDERS else value for name, value in step.items()
    }
    return offer(**members)
