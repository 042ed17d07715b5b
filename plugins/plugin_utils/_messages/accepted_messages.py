# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the entries of ``keyops_audit_accepted`` that accept problems and refusals on one host.

The other entries are for the audit's findings, and the audit validates them.
"""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from typing import cast

from ...module_utils._base.errors import OptionError
from ...module_utils._base.messages import Accepted
from ...module_utils._protocol.common import AcceptedItem
from . import acceptance_terms
from .acceptance_terms import Scope
from .catalogue import entries
from .catalogue.entry import Entry, Kind

VARIABLE = "keyops_audit_accepted"


def select(items: object, host: str, today: datetime.date) -> list[Accepted]:
    """Return the entries that apply to a host today. Raise OptionError if one is invalid, whatever its host."""
    if not isinstance(items, list):
        raise OptionError(f"{VARIABLE}: it must be a list")

    selected = []
    for index, written in enumerate(items):
        name = f"{VARIABLE}[{index}]"
        if not isinstance(written, Mapping):
            raise OptionError(f"{name}: it must be a dictionary")
        entry = entries.BY_ID.get(str(written.get("id")))
        if entry is None:
            continue

        _require_known_members(written, name)
        item = cast(AcceptedItem, written)
        acceptance_terms.read_reason(item, name)
        expires = acceptance_terms.read_expiry_date(item, name, today)
        scope = acceptance_terms.read_scope(item, name)
        _require_acceptable(entry, scope, name)
        if today <= expires and scope["host"] in (None, host):
            selected.append(Accepted(id=entry.id, place=scope["place"] or "", key_id=scope["key_id"] or ""))
    return selected


def _require_known_members(written: Mapping[object, object], name: str) -> None:
    """Refuse a misspelt member, without which the entry would cover more than was meant."""
    known = [member for member in AcceptedItem.__annotations__ if member != "fingerprint"]
    for member in written:
        if member not in known:
            raise OptionError(f"{name}: {member!r} is not one of {', '.join(known)}")


def _require_acceptable(entry: Entry, scope: Scope, name: str) -> None:
    if not entry.is_acceptable or entry.kind is Kind.ADVICE:
        raise OptionError(f"{name}.id: {entry.id} cannot be accepted; remove the entry. {entry.remedy}")

    has_exact_place = bool(scope["place"]) and not acceptance_terms.has_wildcard(scope["place"] or "")
    if entry.kind is Kind.REFUSAL and not (has_exact_place or scope["key_id"]):
        raise OptionError(f"{name}: {entry.id} is a refusal, so name its key or file in place, without a wildcard")
