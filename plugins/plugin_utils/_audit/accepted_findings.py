# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Accepted findings: each acceptance has a reason and an end, and counts for nothing after that.

An acceptance names the kind (ID or slug) and narrows it by host, place, key ID or fingerprint; a place may have ``*``.
An acceptance of a whole kind is rejected, and so is one for longer than a year: both would cover findings that nobody
has seen yet.
"""

from __future__ import annotations

import datetime
import fnmatch
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.fleet_audit import AcceptedItem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import Finding

_LONGEST = datetime.timedelta(days=366)
#: Wildcards in a place.
_WILD = re.compile(r"[*?\[]")
#: What must stand before the first wildcard: a whole folder, or the token.
_NARROW = re.compile(r"(?:/?[^/*?\[]+/|pkcs11:[^;*?\[]+;)")
_DAY = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


@dataclass(frozen=True)
class Acceptance:
    """One item of the option ``accepted``; ``expires`` is the last day on which it counts."""

    kind: finding_kinds.Kind
    host: str | None
    place: str | None
    key_id: str | None
    fingerprint: str | None
    reason: str
    expires: datetime.date

    def fits(self, finding: Finding) -> bool:
        """Whether this finding is what was accepted."""
        return (
            finding.kind is self.kind
            and self.host in (None, finding.host)
            and (self.place is None or fnmatch.fnmatchcase(finding.place, self.place))
            and self.key_id in (None, finding.key_id)
            and self.fingerprint in (None, finding.fingerprint)
        )


@dataclass(frozen=True)
class Accepted:
    """The acceptance of one finding: the one that counts, or the last that is over."""

    acceptance: Acceptance
    is_over: bool


class _Narrowing(TypedDict):
    """The members that restrict an acceptance to some findings of its kind."""

    host: str | None
    place: str | None
    key_id: str | None
    fingerprint: str | None


def read_acceptances(options: Sequence[AcceptedItem], today: datetime.date) -> list[Acceptance]:
    """The acceptances of the option.

    Raises:
        OptionError: names the item and its mistake.
    """
    return [_read(item, f"accepted[{number}]", today) for number, item in enumerate(options)]


def _read(item: AcceptedItem, option: str, today: datetime.date) -> Acceptance:
    kind = finding_kinds.BY_NAME.get(str(item["id"]))
    if kind is None:
        raise OptionError(
            f"{option}.id: {str(item['id'])!r} is not a known finding ID; docs/reference/audit.md lists them"
        )
    if not str(item["reason"]).strip():
        raise OptionError(f"{option}.reason: say why the finding is accepted")
    return Acceptance(
        kind=kind, reason=str(item["reason"]), expires=_read_end(item, option, today), **_read_narrowing(item, option)
    )


def _read_narrowing(item: AcceptedItem, option: str) -> _Narrowing:
    """What the acceptance is narrowed by."""
    narrow = _Narrowing(
        host=_read_optional_text(item.get("host")),
        place=_read_optional_text(item.get("place")),
        key_id=_read_optional_text(item.get("key_id")),
        fingerprint=_read_optional_text(item.get("fingerprint")),
    )
    if not any(narrow.values()):
        raise OptionError(
            f"{option}: specify host, place, key_id or fingerprint; a finding ID cannot be accepted everywhere"
        )
    place = narrow["place"] or ""
    alone = not (narrow["host"] or narrow["key_id"] or narrow["fingerprint"])
    if alone and _WILD.search(place) and not _NARROW.match(place):
        raise OptionError(
            f"{option}.place: {place!r} is too broad for all hosts; begin it with a complete directory name, such as "
            "/srv/*, or add host, key_id or fingerprint"
        )
    return narrow


def _read_optional_text(value: object) -> str | None:
    return None if value is None else str(value)


def _read_end(item: AcceptedItem, option: str, today: datetime.date) -> datetime.date:
    """The last day."""
    text = str(item["expires"])
    try:
        if not _DAY.fullmatch(text):
            raise ValueError(text)
        expires = datetime.date.fromisoformat(text)
    except ValueError as error:
        raise OptionError(f"{option}.expires: give the last day as YYYY-MM-DD") from error
    if expires > today + _LONGEST:
        raise OptionError(f"{option}.expires: a finding can be accepted for at most one year; choose an earlier date")
    return expires


def match_acceptances(
    findings: Sequence[Finding], acceptances: Sequence[Acceptance], today: datetime.date
) -> tuple[list[Accepted | None], list[Acceptance]]:
    """The acceptance of each finding or None, and the acceptances that fit no finding."""
    if not acceptances:
        return [None] * len(findings), []
    by_kind: dict[str, list[Acceptance]] = {}
    for acceptance in acceptances:
        by_kind.setdefault(acceptance.kind.id, []).append(acceptance)
    used: set[int] = set()
    decisions: list[Accepted | None] = []
    for finding in findings:
        fitting = [acceptance for acceptance in by_kind.get(finding.kind.id, ()) if acceptance.fits(finding)]
        used |= {id(acceptance) for acceptance in fitting}
        best = max(fitting, key=lambda acceptance: acceptance.expires, default=None)
        decisions.append(Accepted(best, best.expires < today) if best else None)
    return decisions, [acceptance for acceptance in acceptances if id(acceptance) not in used]
