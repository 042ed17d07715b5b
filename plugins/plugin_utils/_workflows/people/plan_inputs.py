# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The input of plans.py: what the operator wants, and what the vault and the station have."""

from __future__ import annotations

import datetime
import posixpath
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from ....module_utils._base.formats import clocks, times
from ....module_utils._protocol._people_keys import Station, Work
from ..._certificates.delivered_keys import DeliveredFacts
from ..._state.ledger.people import People
from ..._state.ledger.person import Cause, DeliveredKey, Delivery
from ..._state.ledger.unexpired_certificates import Certificate
from .staff_list import StaffList


@dataclass(frozen=True)
class Wanted:
    """The desired state. People are given by their normalized IDs.

    Attributes:
        entries: By name, the fingerprint of each entry of ``keyops_people_keys``.
        ahead: How long before its expiry a certificate is due.
        orders: What the operator asks for named people, with the ``reason``.
        confirmed_departures: The number of departures that the operator has confirmed, or None.
        before: The keys from before this time are replaced if their certificates are a former CA's.
        confirmed_rows: The rows that the operator has confirmed, although they seem to be mistakes.
        can_deliver: False if something is missing that only deliveries need. Only departures and orders then apply.
        login_entries: The names of the entries whose certificates have the person's UPN.
        signing_entries: The names of the entries whose keys have no archive.
        variants: By name, the fingerprints that each entry would have with each algorithm.
    """

    staff: StaffList
    entries: Mapping[str, str]
    ahead: datetime.timedelta
    orders: Mapping[str, Cause] = field(default_factory=dict)
    reason: str = ""
    confirmed_departures: int | None = None
    before: datetime.datetime | None = None
    confirmed_rows: Collection[str] = ()
    can_deliver: bool = True
    login_entries: frozenset[str] = frozenset()
    signing_entries: frozenset[str] = frozenset()
    variants: Mapping[str, Sequence[str]] = field(default_factory=dict)


@dataclass(frozen=True)
class Observed:
    """The observed state.

    Attributes:
        now: The controller's time.
        host: The station's name.
        hosts: All hosts of the inventory.
        other_stations: The hosts in service, apart from this one. Their deliveries are left to their own runs.
        expected: By location, the archived keys that the vault expects on the station.
        origins: By the ID of each key in a working directory, the hosts and locations at which it was proven.
        owners_with_keys: The normalized owners of archived keys. It is complete only for new and changed rows.
        adoptable: By normalized ID, the keys that a person already has, and that may count as current.
        facts: The issuers of the keys, and the defects of their archives.
        signing_certificates: Those that a CA has issued for archived keys.
        earlier_keys: By the normalized ID of each person who has lost a device, the keys that their note lacks.
        forgotten_keys: By normalized ID, the keys that the station has delivered, and that the vault lacks.
        is_station_known: False if the station could not be inspected. ``station`` is then empty, and shows nothing.
        unknown_stations: Those that are neither retired nor in the inventory, which may be only a part of the fleet.
    """

    now: datetime.datetime
    host: str
    station: Station
    people: People
    hosts: Collection[str] = ()
    other_stations: Collection[str] = ()
    expected: Mapping[str, str] = field(default_factory=dict)
    origins: Mapping[str, Collection[tuple[str, str]]] = field(default_factory=dict)
    owners_with_keys: Collection[str] = ()
    adoptable: Mapping[str, Sequence[DeliveredKey]] = field(default_factory=dict)
    facts: DeliveredFacts = field(default_factory=DeliveredFacts)
    signing_certificates: Sequence[Certificate] = ()
    earlier_keys: Mapping[str, Collection[str]] = field(default_factory=dict)
    forgotten_keys: Mapping[str, Collection[str]] = field(default_factory=dict)
    is_station_known: bool = True
    unknown_stations: Collection[str] = ()

    @property
    def timestamp(self) -> str:
        """The controller's time, in the format of the vault's notes."""
        return times.format_time(self.now)

    @property
    def clocks_agree(self) -> bool:
        """Whether a certificate that is issued now is valid on the station too."""
        return abs(times.parse(self.station["time"]) - self.now) <= clocks.TOLERANCE

    def is_own(self, delivery: Delivery) -> bool:
        """Return whether this run is responsible for a delivery: its station is this one, or no longer exists."""
        return self.is_station_known and delivery.station not in self.other_stations

    def get_work(self, delivery: Delivery) -> Work | None:
        """Return the state of a delivery's working directory, or None if the station has none."""
        return self.station["work"].get(delivery.token)

    def is_generated_at(self, location: str, key_id: str) -> bool:
        """Return whether the key was archived or registered at this location of the station, and nowhere else."""
        return set(self.origins.get(key_id, ())) == {(self.host, location)}

    def list_expected(self, delivery: Delivery) -> dict[str, str]:
        """Return those of the expected keys that are in a delivery's working directory."""
        return self._expected_by_token.get(delivery.token, {})

    @cached_property
    def _expected_by_token(self) -> dict[str, dict[str, str]]:
        by_token: dict[str, dict[str, str]] = {}
        for location, key_id in self.expected.items():
            token = posixpath.basename(posixpath.dirname(location))
            by_token.setdefault(token, {})[location] = key_id
        return by_token

    @cached_property
    def waiting(self) -> frozenset[str]:
        """The files and pages that are still on the station."""
        return frozenset(self.station["waiting"])
