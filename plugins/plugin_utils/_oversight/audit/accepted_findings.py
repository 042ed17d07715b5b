# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the option ``accepted``, and match its acceptances to findings.

An acceptance has a reason and an expiry date, after which it has no effect. It names a kind of finding (by ID or slug)
and restricts it by host, location, key ID or fingerprint; the location may contain wildcards.
"""

from __future__ import annotations

import datetime
import fnmatch
from collections.abc import Sequence
from dataclasses import dataclass

from ....module_utils._base.errors import OptionError
from ....module_utils._protocol.common import AcceptedItem
from ..._messages import acceptance_terms
from ..._messages.catalogue import entries
from . import finding_kinds
from .fleet_facts import Finding


@dataclass(frozen=True)
class Acceptance:
    """One item of the option ``accepted``.

    Attributes:
        place: A shell pattern for the finding's location.
        expires: The last day on which the acceptance applies.
    """

    kind: finding_kinds.Kind
    host: str | None
    place: str | None
    key_id: str | None
    fingerprint: str | None
    reason: str
    expires: datetime.date

    def matches(self, finding: Finding) -> bool:
        """Return whether this exemption by the operator covers an audit finding, regardless of its expiry date."""
        return (
            finding.kind is self.kind
            and self.host in (None, finding.host)
            and (self.place is None or fnmatch.fnmatchcase(finding.location, self.place))
            and self.key_id in (None, finding.key_id)
            and self.fingerprint in (None, finding.fingerprint)
        )


@dataclass(frozen=True)
class AcceptanceMatch:
    """Of the acceptances that cover a finding, the one that expires last, and whether it has expired."""

    acceptance: Acceptance
    is_expired: bool


def read_acceptances(options: Sequence[AcceptedItem], today: datetime.date) -> list[Acceptance]:
    """Validate and parse the option ``accepted``, which lists the audit findings that the operator tolerates.

    Raises:
        OptionError: An item is invalid. The message names the item and the mistake.
    """
    acceptances = []
    for index, item in enumerate(options):
        if item["id"] not in entries.BY_ID:  # the tasks that report those messages honour them
            acceptances.append(_read_acceptance(item, f"accepted[{index}]", today))
    return acceptances


def _read_acceptance(item: AcceptedItem, option_name: str, today: datetime.date) -> Acceptance:
    """Validate and parse one item of the option ``accepted``: an audit finding that the operator tolerates."""
    kind_name = str(item["id"])
    kind = finding_kinds.BY_NAME.get(kind_name)
    if kind is None:
        raise OptionError(
            f"{option_name}.id: {kind_name!r} is not a known finding ID; docs/reference/status-and-audit.md lists "
            "them, and docs/reference/messages.md those of problems and refusals"
        )

    reason = acceptance_terms.read_reason(item, option_name)
    expires = acceptance_terms.read_expiry_date(item, option_name, today)
    scope = acceptance_terms.read_scope(item, option_name)
    return Acceptance(kind=kind, reason=reason, expires=expires, **scope)


def match_acceptances(
    findings: Sequence[Finding], acceptances: Sequence[Acceptance], today: datetime.date
) -> tuple[list[AcceptanceMatch | None], list[Acceptance]]:
    """Determine which audit findings the operator has accepted.

    Returns:
        For each finding, its acceptance or None; and the acceptances that match no finding.
    """
    if not acceptances:
        return [None] * len(findings), []

    by_kind: dict[str, list[Acceptance]] = {}
    for acceptance in acceptances:
        by_kind.setdefault(acceptance.kind.id, []).append(acceptance)

    used_ids: set[int] = set()
    matches: list[AcceptanceMatch | None] = []
    for finding in findings:
        candidates = by_kind.get(finding.kind.id, ())
        matching = [acceptance for acceptance in candidates if acceptance.matches(finding)]
        if not matching:
            matches.append(None)
            continue
        used_ids.update(id(acceptance) for acceptance in matching)
        longest = max(matching, key=lambda acceptance: acceptance.expires)
        matches.append(AcceptanceMatch(longest, is_expired=longest.expires < today))

    unused = [acceptance for acceptance in acceptances if id(acceptance) not in used_ids]
    return matches, unused
