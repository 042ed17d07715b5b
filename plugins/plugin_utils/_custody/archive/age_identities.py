# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the recipients of archived age identities, and plan their recovery.

Only age has the result ``recipients``, the option ``format``, and the stored locations ``PATH#age...``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import AGE, KeyLocation
from ....module_utils._base.remedies import offer
from ....module_utils._pki.keys.containers import age
from ....module_utils._protocol.key_recovery import KeyItem
from ..._state.ledger import location_notes, records, standing
from ..._state.log import rotation_events
from ..._state.vault.contract import Vault
from .archive_decisions import ArchiveDecision


def list_recipients(
    vault: Vault, decisions: Iterable[ArchiveDecision], written: Mapping[str, Record], not_in_use: Collection[str]
) -> dict[str, list[str]]:
    """Return, by the ``key`` of each identity file's item, the recipients of its archived identities.

    A recipient comes from a stored record, and is never a banned key's. A file is omitted if an identity is lost or
    its first one does not qualify, so that an old recipient is never taken for the one in use.

    Args:
        not_in_use: The ``key`` of each item whose file begins with an unsupported identity.
    """
    by_file: dict[str, list[ArchiveDecision]] = {}
    for decision in decisions:
        path = location_notes.normalize(age_locations.get_file(decision.row["key"]))
        by_file.setdefault(path, []).append(decision)

    recipients = {}
    for identities in by_file.values():
        first = identities[0]
        if first.row["container"] != "age" or any(identity.row["lost"] for identity in identities):
            continue
        banned = standing.find_banned(vault, [identity.key_id for identity in identities])
        usable = {}
        for identity in identities:
            record = identity.revision if identity.state == "archived" else written.get(identity.key_id)
            if record and identity.key_id not in banned:
                usable[identity.key_id] = age.encode_recipient(record.public_key)
        if first.key_id in usable and first.row["key"] not in not_in_use:
            recipients[first.row["key"]] = list(usable.values())
    return recipients


def find_recipient(revisions: Iterable[Record]) -> str | None:
    """Return the recipient of a key that was archived as an age identity."""
    for record in revisions:
        if age_locations.is_identity(record.place):
            return age.encode_recipient(record.public_key)
    return None


def choose_format(item: KeyItem, revisions: Sequence[Record]) -> str | None:
    """Return the item's format, or ``age`` for a key that was an identity. A successor waits in a PEM file.

    Raises:
        OptionError: An identity would be encrypted, which age cannot read, and its item asks for no other format.
    """
    location = KeyLocation.of_item(item)
    if location.kind is AGE:
        return "age"
    if item["format"]:
        return item["format"]
    was_identity = any(age_locations.is_identity(record.place) for record in revisions)
    if not was_identity or location.file is None or location.is_successor:
        return None
    if item["passphrase"]:
        cause = f"passphrase: {item['key']} would get an age identity, and age cannot read it if it is encrypted"
        remedy = offer("Leave out the passphrase, or give this key format: der for encrypted PKCS#8", "correct")
        raise OptionError(cause, remedy)
    return "age"


def is_in_use(vault: Vault, host: str, item: KeyItem, revisions: Sequence[Record]) -> bool:
    """Return whether a recovered identity was the first of the file to which it returns, and must be so again.

    Of the file's identities that were its first when they were first archived, that is the newest. Later records do
    not count, because an old identity is the first while the one in use is lost.
    """
    location = location_notes.normalize(age_locations.locate(item["key"], item["key_id"]))
    expected = location_notes.find_expected(vault, host)
    if location not in expected and age_locations.is_identity(item["key"]) and revisions:
        expected = location_notes.find_expected(vault, revisions[-1].host)  # the host's former name

    key_ids = list(age_locations.select(expected, [age_locations.get_file(location)]).values())
    archives = records.read_valid(vault, key_ids)
    first_records = [archives[key_id][0] for key_id in key_ids if archives[key_id]]
    candidates = [record for record in first_records if record.place.endswith(age_locations.FIRST)]
    candidates.sort(key=lambda record: record.created)  # within one second, the order of the notes decides
    return bool(candidates) and candidates[-1].key_id == item["key_id"]


def find_predecessors(vault: Vault, host: str, items: Sequence[KeyItem]) -> dict[str, list[str]]:
    """Return, by the ID of each recovered identity, the IDs of the keys that it has succeeded on any host.

    A banned identity is omitted, so that it does not come into use. So is one that the host is already expected to have
    in that file: ``is_in_use`` decides on it, and an ordinary recovery does not read the log.
    """
    if not items:
        return {}
    expected = location_notes.find_expected(vault, host)
    key_ids = set()
    for item in items:
        if location_notes.normalize(age_locations.locate(item["key"], item["key_id"])) not in expected:
            key_ids.add(item["key_id"])
    key_ids -= standing.find_banned(vault, key_ids)
    if not key_ids:
        return {}
    replaced = rotation_events.read_replaced_keys(vault)
    return {key_id: _trace_back(key_id, replaced) for key_id in key_ids}


def _trace_back(key_id: str, replaced: Mapping[str, set[str]]) -> list[str]:
    """Return the IDs of the keys that a key has replaced, directly or through others."""
    found: set[str] = set()
    pending = [key_id]
    while pending:
        earlier = replaced.get(pending.pop(), set()) - found
        found |= earlier
        pending += earlier
    return sorted(found)
