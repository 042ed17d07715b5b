# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare a host's inspection with the vault: whether that exists, which named keys are known, and which are lost."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ....module_utils._base.errors import KeyopsError
from ....module_utils._base.formats import age_locations
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.key_rotation import InspectionReply, InspectionRow
from ..._ansible.host_reply import HostReply
from ..._ansible.managed_host import ManagedHost, Placement
from ..._custody.archive import lost_keys
from ..._state.ledger import differences, known_keys, location_notes
from ..._state.ledger.commands import format_command
from ..._state.vault.open import EmptyVault, explain_missing
from .planned_keys import PlannedKey

_InspectionReply = HostReply[InspectionReply, InspectionRow]


def require_vault(host: ManagedHost, rows: Iterable[InspectionRow]) -> None:
    """Raise VaultUnavailable if the vault does not exist, although it should: its path is then mistyped.

    It may be missing only if all keys are unarchived and from other programs.
    """
    if isinstance(host.vault, EmptyVault) and not all(row["foreign"] and not row["archived"] for row in rows):
        raise explain_missing(host.vault.address.partition(" ")[2], format_command(host.inventory, "vault"))


def find_known_key_ids(host: ManagedHost, reply: _InspectionReply, key_ids: Sequence[str]) -> dict[str, bool]:
    """Return, for each of ``key_ids``, whether the host's validated reply or the vault mentions that key.

    A key that a rotation has already replaced counts too, so that the command to rotate it can be repeated.
    """
    known_ids = set()
    for row in reply.results:
        known_ids.add(row["key_id"])
        known_ids.update(old["key_id"] for old in row["old"])
    replaced_ids = reply.relay.get("replaced") if isinstance(reply.relay, dict) else None
    if isinstance(replaced_ids, list):
        known_ids.update(str(key_id) for key_id in replaced_ids)

    for length in {len(key_id) for key_id in key_ids}:  # an ID that the vault lacks may be short
        known_ids |= {key_id[:length] for key_id in known_ids if key_id}

    unknown_ids = [key_id for key_id in key_ids if key_id not in known_ids]
    if unknown_ids and host.vault is not None:
        known_ids |= known_keys.find_archived_or_registered(host.vault, unknown_ids)
    return {key_id: key_id in known_ids for key_id in key_ids}


def find_lost(host: ManagedHost, reply: _InspectionReply, planned: Sequence[PlannedKey]) -> dict[str, str]:
    """Return, by key location, the IDs of the archived keys that are missing from the host."""
    missing = [key.key for key in planned if key.row["key_id"] is None and not key.inspected.is_delivered]
    receipted = lost_keys.read_expected_by_receipts(reply)
    lost = {location: key_id for location, key_id in receipted.items() if location in missing}
    if missing and host.vault is not None:
        declared = [key.key for key in planned]
        expected = lost_keys.find_expected_keys(host, missing, Placement(other_locations=declared))
        lost.update(expected.in_task)
    for key in planned:
        if KeyLocation.of_item(key.inspected.item).capabilities.holds_key_history:
            lost.update(_find_lost_identities(host, key, receipted))
    return differences.select_lost(host.vault, lost)


def _find_lost_identities(host: ManagedHost, key: PlannedKey, receipted: dict[str, str]) -> dict[str, str]:
    """Return, by location, the IDs of the archived identities that an age identity file lacks."""
    expected = dict(receipted)
    if host.vault is not None:
        expected.update(lost_keys.find_expected_keys(host, [key.key]).in_task)
    identities = age_locations.select(expected, [location_notes.normalize(key.key)])
    present = {old["key_id"] for old in key.row["old"]} | {key.row["key_id"]}
    return {location: key_id for location, key_id in identities.items() if key_id not in present}


def explain_lost(host: ManagedHost, lost: dict[str, str]) -> KeyopsError | None:
    """Return the error that names the lost keys and the command to recover them, or None if there is none."""
    if not lost:
        return None
    error = lost_keys.explain_loss(host.vault, host.name, host.inventory, lost)
    return lost_keys.prepend_advice(lost_keys.advise_merge(host.vault), error)
