# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which exports are copies of the keys that a delivery removes from the station.

An export is a copy only if it can be opened afterwards. So each delivered key to which it or its password is encrypted
must have a copy of its own. That excludes an export which needs its own key, and exports which need each other's.
``destroy_unarchived`` waives a delivered key's archive, but never its copy.

An archive does not make up for an export that its owner cannot open: that key stays too, unless the vault shows that
the owner may already have the key that opens it.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.key_access.removal_evidence import VerifiedExport
from ....module_utils._protocol.key_export import Row
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import key_movements, records
from .derived_removals import DerivedRemoval


def collect(host: ManagedHost, exports: Sequence[Row]) -> dict[str, DerivedRemoval]:
    """Return, by location, the removal of each key in the results of key_export."""
    copies = _find_copies(exports)
    openable = _find_copies(exports, _find_keys_with_owners(host, exports, copies))
    removals = {}
    for export in exports:
        for key in export["keys"]:
            key_id = key["key_id"]
            if key_id is None:  # check mode has not generated it
                continue
            if key_id in copies:
                removals[key["key"]] = DerivedRemoval(key_id, (copies[key_id],))
            else:
                warning = _explain_no_copy(key["key"], key_id, export)
                must_stay = export["_recipients"] is not None and key_id not in openable
                removals[key["key"]] = DerivedRemoval(key_id, (), warning, must_stay)
    return removals


def _find_keys_with_owners(host: ManagedHost, exports: Sequence[Row], copied: Collection[str]) -> set[str]:
    """Return the IDs of the recipient keys outside ``copied`` that were delivered, or archived on another host."""
    recipients: set[str] = set()
    on_station: set[str] = set()
    for export in exports:
        recipients.update(export["_recipients"] or ())
        on_station.update(_list_key_ids(export))
    candidates = recipients.intersection(on_station).difference(copied)
    if host.vault is None or not candidates:
        return set()

    with_owners = candidates & key_movements.find_delivered(host.vault)
    for key_id, revisions in records.read_revisions(host.vault, sorted(candidates)).items():
        if any(record.host != host.name for record in records.list_valid(revisions)):
            with_owners.add(key_id)
    return with_owners


def _find_copies(exports: Sequence[Row], with_owners: Collection[str] = ()) -> dict[str, VerifiedExport]:
    """Return, by key ID, an export that can be opened once all delivered keys have left the station.

    ``with_owners`` has the IDs of the keys that are taken to be available afterwards in any case.
    """
    without_copy = set()
    for export in exports:
        without_copy.update(_list_key_ids(export))

    copies: dict[str, VerifiedExport] = {}
    while True:
        known_count = len(copies)
        for export in exports:
            recipients = export["_recipients"]
            if recipients is None or without_copy.intersection(recipients).difference(with_owners):
                continue
            for key_id in without_copy.intersection(_list_key_ids(export)):
                copies[key_id] = VerifiedExport(key_id, export["dest"])
                without_copy.remove(key_id)
        if len(copies) == known_count:
            return copies


def _list_key_ids(export: Row) -> list[str]:
    """Return the IDs of an export's keys that are still on the station. Only those have an algorithm."""
    return [str(key["key_id"]) for key in export["keys"] if key["algorithm"]]


def _explain_no_copy(location: str, key_id: str, export: Row) -> Message:
    if export["_recipients"] is None:
        cause = "it is missing, has changed, or was encrypted to another recipient"
        remedy = "Add an export with another dest for this key"
    else:
        cause = "it can be opened only with a key that this delivery would remove"
        remedy = "Set password_to and encrypt_to to a key that the owner already has"
    return Message(
        "key-without-delivered-copy",
        f"{location}: the key {key_id[:16]}... is kept, because {export['dest']} is no copy of it: {cause}",
        offer(remedy, "correct") + ", and run deliver again",
        location,
        key_id,
    )
