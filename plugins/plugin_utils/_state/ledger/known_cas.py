# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer what runs have recorded about the user's own CAs. All of it is the claim of their hosts."""

from __future__ import annotations

import datetime
import os
from collections.abc import Collection
from dataclasses import replace

from ....module_utils._base.formats import times
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.ca import crl_dates
from ....module_utils._protocol.key_services import CrlDates
from ..vault.contract import Vault
from . import certificate_chains, signing_register, standing
from .entries import ca_copies, key_notes, observed_cas, served_crls
from .entries.ca_copies import CaCopy


def has_had_crl(vault: Vault, ca_id: str) -> bool:
    """Return whether the CA with this key identifier has ever reported a CRL."""
    return bool(list_crl_times(vault, ca_id))


def list_crl_times(vault: Vault, ca_id: str) -> set[str]:
    """Return the ``thisUpdate`` of the last CRL that the CA with this key identifier has reported, if any."""
    return {dates["this_update"] for dates in observed_cas.read_all(vault, [ca_id]).values() if dates["next_update"]}


def find_last_served(vault: Vault | None, url: str) -> CrlDates | None:
    """Return the dates of the last CRL that a run has fetched at a ``crl_url``, if any."""
    return served_crls.read(vault, url)


def find_due_crls(
    vault: Vault, ca_ids: Collection[str], grace: datetime.timedelta = datetime.timedelta(0)
) -> dict[str, str]:
    """Return, by key identifier, the expiry of each of these unexpired CAs' last known CRLs that is due.

    One that has not expired is left out until it has been due for the time ``grace``.
    """
    offline = find_offline(vault)
    due = {}
    for ca_id, dates in observed_cas.read_all(vault, ca_ids).items():
        if not dates["next_update"]:
            continue
        end = times.parse(dates["next_update"])
        days = (end - times.parse(dates["this_update"])).days
        due_time = crl_dates.compute_due_time(end, days, ca_id in offline)
        if min(due_time + grace, end) <= times.now() < times.parse(dates["not_after"]):
            due[ca_id] = dates["next_update"]
    return due


def find_overdue_crls(vault: Vault, ca_ids: Collection[str]) -> set[str]:
    """Return the key identifiers of those of these CAs whose last known CRL is overdue."""
    offline = find_offline(vault)
    dates_by_id = observed_cas.read_all(vault, ca_ids)
    return {ca_id for ca_id, dates in dates_by_id.items() if crl_dates.is_overdue(dates, ca_id in offline)}


def list_on_host(vault: Vault, host: str) -> list[CaCopy]:
    """Return the copies of a host's CAs, without their banned former keys."""
    return [drop_banned(vault, copy) for copy in ca_copies.read_all(vault) if copy.host == host]


def list_identifiers(vault: Vault, host: str, certificate: str) -> set[str]:
    """Return the key identifiers of the CA with this certificate file, and of the keys that it has replaced."""
    path = os.path.normpath(certificate)
    copies = [copy for copy in ca_copies.read_all(vault) if (copy.host, os.path.normpath(copy.path)) == (host, path)]
    if not copies:
        return set()
    identifiers = set()
    for copy in copies:
        identifiers.add(copy.id)
        identifiers.update(crl["id"] for crl in copy.former)

    locations = {copy.key for copy in copies}
    rotations = key_notes.read_replacements(vault, (), host)
    replaced = {note.key_id for note in rotations if KeyLocation.parse(note.location).identity in locations}
    for public_key in signing_register.read_public_keys(vault, replaced):
        identifiers.update(certificate_chains.compute_identifiers(public_key))
    return identifiers


def find_offline(vault: Vault) -> dict[str, CaCopy]:
    """Return the copies of the offline CAs by key identifier. That of a former key has the date of its own CRL."""
    offline = {copy.id: drop_banned(vault, copy) for copy in ca_copies.read_all(vault) if copy.is_offline}
    for copy in list(offline.values()):
        for crl in copy.former:
            offline.setdefault(crl["id"], replace(copy, next_update=crl["next_update"]))
    return offline


def drop_banned(vault: Vault | None, copy: CaCopy) -> CaCopy:
    """Return a copy without the dates of its banned former keys, which sign no further CRL."""
    if vault is None or not copy.former:
        return copy
    banned = standing.find_banned(vault, {crl["key_id"] for crl in copy.former})
    return replace(copy, former=[crl for crl in copy.former if crl["key_id"] not in banned])


def is_own(vault: Vault, ca_id: str) -> bool:
    """Return whether a run has recorded the dates of a CA with this key identifier, as it does for the user's own."""
    return bool(ca_id and observed_cas.read_all(vault, [ca_id]))
