# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the option ``accepted``, and match its acceptances to findings.

An acceptance has a reason and an expiry date, after which it has no effect. It names a kind of finding (by ID or slug)
and restricts it by host, location, key ID or fingerprint; the location may contain wildcards. An acceptance of a whole
kind is rejected, and so is one for more than a year: both would cover findings that have not been reviewed yet.
"""

from __future__ import annotations

import datetime
import fnmatch
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TypedDict

from ....module_utils._base.errors import OptionError
from ....module_utils._protocol.fleet_audit import AcceptedItem
from . import finding_kinds
from .fleet_facts import Finding

_MAX_DURATION = datetime.timedelta(days=366)
#: The wildcard characters in a location pattern.
_WILDCARD = re.compile(r"[*?\[]")
#: The prefix that must precede the first wildcard: a complete directory name, or the token.
_LITERAL_PREFIX = re.compile(r"(?:/?[^/*?\[]+/|pkcs11:[^;*?\[]+;)")
_DATE = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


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


class _Scope(TypedDict):
    """The members that restrict an acceptance to some findings of its kind."""

    host: str | None
    place: str | None
    key_id: str | None
    fingerprint: str | None


def read_acceptances(options: Sequence[AcceptedItem], today: datetime.date) -> list[Acceptance]:
    """Validate and parse the option ``accepted``, which lists the audit findings that the operator tolerates.

    Raises:
        OptionError: An item is invalid. The message names the item and the mistake.
    """
    return [_read_acceptance(item, f"accepted[{index}]", today) for index, item in enumerate(options)]


def _read_acceptance(item: AcceptedItem, option_name: str, today: datetime.date) -> Acceptance:
    """Validate and parse one item of the option ``accepted``: an audit finding that the operator tolerates."""
    kind_name = str(item["id"])
    kind = finding_kinds.BY_NAME.get(kind_name)
    if kind is None:
        raise OptionError(
            f"{option_name}.id: {kind_name!r} is not a known finding ID; docs/reference/audit.md lists them"
        )

    reason = str(item["reason"])
    if not reason.strip():
        raise OptionError(f"{option_name}.reason: say why the finding is accepted")

    expires = _read_expiry_date(item, option_name, today)
    scope = _read_scope(item, option_name)
    return Acceptance(kind=kind, reason=reason, expires=expires, **scope)


def _read_scope(item: AcceptedItem, option_name: str) -> _Scope:
    """Return the host, location, key ID and fingerprint for which the operator tolerates a kind of audit finding.

    Raises:
        OptionError: The item would cover too many findings.
    """
    scope = _Scope(
        host=_read_optional_text(item.get("host")),
        place=_read_optional_text(item.get("place")),
        key_id=_read_optional_text(item.get("key_id")),
        fingerprint=_read_optional_text(item.get("fingerprint")),
    )
    if not any(scope.values()):
        raise OptionError(
            f"{option_name}: specify host, place, key_id or fingerprint; a finding ID cannot be accepted everywhere"
        )

    pattern = scope["place"] or ""
    has_only_pattern = not (scope["host"] or scope["key_id"] or scope["fingerprint"])
    if has_only_pattern and _WILDCARD.search(pattern) and not _LITERAL_PREFIX.match(pattern):
        raise OptionError(
            f"{option_name}.place: {pattern!r} is too broad for all hosts; begin it with a complete directory name, "
            "such as /srv/*, or add host, key_id or fingerprint"
        )
    return scope


def _read_optional_text(value: object) -> str | None:
    """Convert a value to a string, unless it is None."""
    if value is None:
        return None
    return str(value)


def _read_expiry_date(item: AcceptedItem, option_name: str, today: datetime.date) -> datetime.date:
    """Return the last day on which an audit finding is tolerated; raise OptionError if it is more than a year away."""
    text = str(item["expires"])
    try:
        if not _DATE.fullmatch(text):
            raise ValueError(text)
        expires = datetime.date.fromisoformat(text)
    except ValueError as error:
        raise OptionError(f"{option_name}.expires: give the last day as YYYY-MM-DD") from error

    if expires > today + _MAX_DURATION:
        raise OptionError(
            f"{option_name}.expires: a finding can be accepted for at most one year; choose an earlier date"
        )
    return expires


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
