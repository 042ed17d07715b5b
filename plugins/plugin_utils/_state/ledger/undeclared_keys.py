# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which keys the vault's notes place on a host although no item declares them, and which CRLs they lack.

A role may declare keys that the inventory does not have, and an item may have been deleted. The notes are the host's
claims. They may cause a report, but never supply a name, an issuer or a path to write.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from ....module_utils._base.formats import times
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.keys.key_patterns import KeyPattern
from ....module_utils._protocol.key_services import CrlDates
from ..vault.contract import Vault
from . import key_managers, known_cas, location_notes, member_crls, standing
from .entries import managed_keys, observed_cas, observed_keys
from .entries.observed_keys import ObservedKey

#: What an item declares: the location of a key, or a pattern.
Coverage = str | KeyPattern
#: Returns whether a CRL with this validity period is overdue.
IsOverdue = Callable[[datetime.datetime, datetime.datetime], bool]

#: A daily rotation may still renew a CRL that became due within this time, because a declared key has the same CA.
_CRL_GRACE = datetime.timedelta(days=1)


class OverdueCrl(NamedTuple):
    """A CRL's expiry time. ``ca_id`` identifies the CA that must renew it, or empty for a member's copy."""

    expires: str
    ca_id: str = ""


@dataclass
class UndeclaredKey:
    """A key that the notes place on a host, and that no item declares.

    Attributes:
        location: What its item would have in the option ``key``.
        archived_ids: The IDs of the archived keys that are expected there. An age identity file may have several.
        observed: What a run last saw there, if the key has a certificate.
    """

    location: str
    archived_ids: list[str] = field(default_factory=list)
    observed: ObservedKey = field(default_factory=ObservedKey)

    @property
    def file(self) -> str | None:
        """The path of its file. A key on a token has none, and cannot be inspected without its item's PIN."""
        return KeyLocation.parse(self.location).file


def read(
    vault: Vault, host: str, declared: Collection[Coverage], expected: Mapping[str, str] | None = None
) -> list[UndeclaredKey]:
    """Return the undeclared keys of a host that is in service, without the unmanaged ones.

    Args:
        declared: The locations of the host's items, including the absent ones.
        expected: The archived keys that the vault expects on the host, if the caller has read them.
    """
    if expected is None:
        expected = location_notes.find_expected_by_host(vault, [host]).get(host, {})
    observed = {}
    if managed_keys.find_undeclared(
        vault, host, _list_locations(declared)
    ):  # one listing, which is cheaper than the journal
        observed = observed_keys.read_all(vault, [host])[host]
    keys = omit_unmanaged(vault, host, select(declared, expected, observed))
    if keys and standing.read_host(vault, host).is_out_of_service:
        return []
    banned = standing.find_banned(vault, [key_id for key in keys for key_id in key.archived_ids]) if keys else ()
    for key in keys:  # the incident reports a banned key, which is never lost
        key.archived_ids = [key_id for key_id in key.archived_ids if key_id not in banned]
    return keys


def select(
    declared: Collection[Coverage], expected: Mapping[str, str], observed: Mapping[str, ObservedKey]
) -> list[UndeclaredKey]:
    """Return those of a host's archived and observed keys that are not declared, without successors and old keys."""
    keys: dict[str, UndeclaredKey] = {}
    for text, key_id in expected.items():
        location = KeyLocation.parse(text)
        if not (location.is_successor or location.is_predecessor(key_id)):
            name = _normalize(text)
            keys.setdefault(name, UndeclaredKey(name)).archived_ids.append(key_id)
    for text, entry in observed.items():
        name = _normalize(text)
        keys.setdefault(name, UndeclaredKey(name)).observed = entry

    matched = set(spellings.match(map(_normalize, _list_locations(declared)), keys).values())
    return [keys[name] for name in sorted(keys) if name not in matched and not _is_match(name, declared)]


def omit_unmanaged(vault: Vault, host: str, keys: list[UndeclaredKey]) -> list[UndeclaredKey]:
    """Return the keys whose last item did not have ``state: unmanaged``."""
    if not keys:
        return []
    managers = key_managers.read(vault, host, ())
    return [key for key in keys if not managers.find(key.location).is_unmanaged]


def is_declared(location: str, declared: Collection[Coverage]) -> bool:
    """Return whether one of the declared locations covers this one, however each is spelled."""
    has_own_item = spellings.match(map(_normalize, _list_locations(declared)), [_normalize(location)])
    return bool(has_own_item) or _is_match(location, declared)


def describe_due_crls(vault: Vault, keys: Iterable[UndeclaredKey]) -> dict[str, str]:
    """Return, by location, why a key needs a new CRL: in its ``crl_file``, or from the CA of its certificate."""
    now = times.now()
    observed_by_location = {key.location: key.observed for key in keys}
    issuer_ids = {}
    for location, observed in observed_by_location.items():
        certificate = observed.certificate
        if certificate and not certificate.is_self_signed and now < times.parse(certificate.not_after):
            issuer_ids[location] = certificate.ca_id
    due = known_cas.find_due_crls(vault, set(issuer_ids.values()), _CRL_GRACE) if issuer_ids else {}
    current = member_crls.CurrentCrls(vault, {"": observed_by_location})

    descriptions = {}
    for location, observed in observed_by_location.items():
        problems = []
        expiry = due.get(issuer_ids.get(location, ""))
        if expiry:
            problems.append(f"the CRL of its CA, valid until {expiry}, is due")
        if current.is_lacking(observed, now):
            problems.append("its crl_file has a CRL that has expired or was replaced")
        if problems:
            descriptions[location] = ", and ".join(problems)
    return descriptions


def find_overdue_crls(vault: Vault, key: UndeclaredKey, is_overdue: IsOverdue) -> list[OverdueCrl]:
    """Return the overdue CRLs that a key needs: one in its ``crl_file``, and that of its certificate's CA."""
    found = []
    in_file = [dates["next_update"] for dates in key.observed.crls.values() if _is_overdue(dates, is_overdue)]
    if in_file:
        found.append(OverdueCrl(min(in_file)))
    certificate = key.observed.certificate
    if certificate and not certificate.is_self_signed and times.now() < times.parse(certificate.not_after):
        dates = observed_cas.read_all(vault, [certificate.ca_id]).get(certificate.ca_id) if certificate.ca_id else None
        if dates and _is_overdue(dates, is_overdue):
            found.append(OverdueCrl(dates["next_update"], certificate.ca_id))
    return found


def _is_overdue(dates: CrlDates, is_overdue: IsOverdue) -> bool:
    if not dates["next_update"]:
        return False
    return is_overdue(times.parse(dates["this_update"]), times.parse(dates["next_update"]))


def _list_locations(declared: Iterable[Coverage]) -> list[str]:
    return [coverage for coverage in declared if isinstance(coverage, str)]


def _is_match(location: str, declared: Iterable[Coverage]) -> bool:
    return any(isinstance(coverage, KeyPattern) and coverage.covers(location) for coverage in declared)


def _normalize(location: str) -> str:
    return location_notes.normalize(KeyLocation.parse(location).declared_key)
