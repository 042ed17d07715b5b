# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the evidence with which the playbook people removes key files from a delivery's working directory."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ....module_utils._lifecycle.key_access.removal_evidence import RemovalEvidence, UndeliveredKey, VerifiedExport
from ....module_utils._protocol._people_keys import Work
from ..._state.ledger.person import Delivery
from .derived_removals import DerivedRemoval


def collect_delivered(delivery: Delivery, work: Work) -> dict[str, DerivedRemoval]:
    """Return, by location, the removal of each key that is in a delivery's file, if the station still has that file."""
    in_file = {key.key_id for key in delivery.keys}
    is_verified = bool(delivery.digest) and work["digest"] == delivery.digest
    removals = {}
    for location, key_id in work["keys"].items():
        if key_id in in_file:
            evidence = (VerifiedExport(key_id, delivery.files_by_key_id[key_id]),) if is_verified else ()
            removals[location] = DerivedRemoval(key_id, evidence)
    return removals


def collect_leftovers(
    delivery: Delivery, work: Work, origins: Mapping[str, Collection[tuple[str, str]]]
) -> dict[str, DerivedRemoval]:
    """Return, by location, the removal of each key file that a delivery no longer needs.

    No file with such a key was released, because key files are removed first. A recovered key was in use, so only its
    archive can justify its removal. The same applies to a key that was put there from elsewhere.

    Args:
        origins: By key ID, the hosts and locations at which the vault has seen it proven.
    """
    removals = {}
    for location, key_id in work["keys"].items():
        if delivery.needs(location):
            continue
        evidence: tuple[RemovalEvidence, ...] = ()
        is_from_elsewhere = any(proven_at != location for _host, proven_at in origins.get(key_id, ()))
        if not (delivery.is_history or is_from_elsewhere):
            evidence = (UndeliveredKey(key_id, delivery.token),)
        if key_id:
            removals[location] = DerivedRemoval(key_id, evidence)
    return removals
