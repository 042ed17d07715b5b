# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select disk keys for recovery, and keep them out of every recovery that does not name them.

- A key's first valid revision decides whether it is a disk key, so a later one cannot relabel it.
- Records alone suffice, as in an escrow deposit. Notes about keyslots only choose among a volume's keys.
- A volume is never guessed: a name that matches several is refused.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import groupby

from ....module_utils._base import messages
from ....module_utils._base.errors import ObjectNotFound, OptionError
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.key_access.key_files import read_mode
from ....module_utils._pki.disks import locations
from ....module_utils._protocol import key_recovery
from ..._state.ledger import destroyed_archives, records, slot_notes
from ..._state.ledger.commands import format_assignment
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest

#: An optional host, and a UUID as the status, crypttab, udev or the boot prompt shows it.
_VOLUME = re.compile(
    r"(?:(?P<host>.+?):)??(?:luks[:-]|UUID=|/dev/disk/by-uuid/)?(?P<uuid>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})",
    re.IGNORECASE,
)
_KEY_ID = re.compile(r"([0-9a-f]{8,64})(?:\.\.\.)?")
_MAX_LISTED = 20
_UNNOTED = "unnoted"
#: By the state of its note, why a key may not unlock its volume.
_DOUBTS = {
    slot_notes.STALE: "it is stale, because its keyslot had changed at the last check",
    slot_notes.FORMER: "it was replaced or retired",
    _UNNOTED: "this vault has no note that its keyslot was tested",
}


@dataclass(frozen=True)
class DiskKey:
    """An archived disk key, as its first record describes it."""

    key_id: str
    key_owner: str
    host: str
    uuid: str
    created: str

    @classmethod
    def from_record(cls, first: Record) -> DiskKey:
        """Describe the disk key of this revision."""
        return cls(first.key_id, first.key_owner, first.host, locations.read_uuid(first.place), first.created)

    @property
    def volume(self) -> str:
        """The volume's name, as the option ``disk`` accepts it."""
        return escape_controls(f"{self.host}:{self.uuid}")

    @property
    def description(self) -> str:
        """A description of the volume, for messages."""
        return escape_controls(f"the LUKS volume {self.uuid} of {self.host}")


@dataclass(frozen=True)
class _Slot:
    """What the notes state about a key's slot. A later note of a host has a higher ``position``."""

    state: str = _UNNOTED
    device: str = "unknown device"
    position: int = -1


def find_disk_keys(revisions_by_key: Mapping[str, Iterable[records.RevisionOrProblem]]) -> dict[str, DiskKey]:
    """Return the disk keys among these archived keys, by key ID."""
    disk_keys = {}
    for key_id, series in revisions_by_key.items():
        valid = records.list_valid(series)
        if valid and locations.is_disk(valid[0].place):
            disk_keys[key_id] = DiskKey.from_record(valid[0])
    return disk_keys


def select(vault: Vault, name: str) -> tuple[DiskKey, list[Message]]:
    """Return the disk key that a host, UUID, ``HOST:UUID`` or key ID stands for, and advice. Reads all records.

    Raises:
        ObjectNotFound, OptionError: No volume matches, or several do.
    """
    matches = _find_matches(_read_all(vault), name.strip())
    destroyed = destroyed_archives.find(vault, [key.key_id for key in matches])
    candidates = [key for key in matches if key.key_id not in destroyed]
    if not candidates:
        destroyed_archives.require_none(destroyed)

    slots = _read_slots(vault, candidates)

    def rank(key: DiskKey) -> tuple[bool, int, str]:
        slot = slots[key.key_id]
        return slot.state == slot_notes.VALID, slot.position, key.created

    candidates.sort(key=rank, reverse=True)
    _require_one_volume(name, candidates, slots)
    best, *others = candidates
    if slots[best.key_id].state == slot_notes.VALID or not others:
        return best, []
    listing = join_first([f"{key.key_id[:16]} (archived {key.created})" for key in others], _MAX_LISTED)
    cause = f"no key of {best.description} is known to unlock it"
    remedy = Remedy(
        f"if this key does not unlock the volume, give another of its keys in keyops_request_disk: {listing}"
    )
    return best, [Message("volume-has-other-keys", cause, remedy, best.volume, best.key_id)]


def report_doubts(vault: Vault, keys: Sequence[DiskKey]) -> None:
    """Report each key that is not known to unlock its volume."""
    slots = _read_slots(vault, keys)
    for key in keys:
        doubt = _DOUBTS.get(slots[key.key_id].state)
        if doubt:
            cause = f"disk key {key.key_id[:16]}... may not unlock {key.description}: {doubt}"
            messages.report(Message("disk-key-may-not-unlock", cause, place=key.volume, key_id=key.key_id))


def describe_omitted(keys: Iterable[DiskKey]) -> list[Message]:
    """Name the volumes whose keys are left out of a recovery of all an owner's keys."""
    return [_describe_omission(volume) for volume in sorted({key.volume for key in keys})]


def describe_host_volumes(vault: Vault, host: str) -> list[str]:
    """Name the volumes whose keys are left out of a recovery of a host's lost keys."""
    uuids = slot_notes.find_current(slot_notes.read(vault, [host])[host])
    return [_describe_omission(escape_controls(f"{host}:{uuid}")).format() for uuid in sorted(uuids)]


def describe_for_agents(revisions_by_key: Mapping[str, Iterable[records.RevisionOrProblem]]) -> list[str]:
    """Return the volumes that the disk keys among these keys unlock."""
    return sorted({key.description for key in find_disk_keys(revisions_by_key).values()})


def describe_next_steps(key: DiskKey, path: str) -> str:
    """Explain how to use a recovered disk key, and how to get rid of it."""
    command = shlex.join(["cryptsetup", "open", "--key-file", path, f"/dev/disk/by-uuid/{key.uuid}", "rescued"])
    return escape_controls(
        f"{path} has the key of {key.description}. Type it at the boot prompt, or attach the disk and run: {command}. "
        "If the passphrase is lost, add a new one with cryptsetup luksAddKey, and put it into keyops_disks. "
        f"Then run the playbook apply for {key.host}, which replaces this key, and delete the file. "
        "After a recovery from a deposit or another copy of the vault, run the playbook merge first."
    )


def require_file(key: DiskKey, destination: str | None) -> None:
    """Raise OptionError unless a disk key has an explicit destination that is a file."""
    if not destination or KeyLocation.parse(destination).file is None:
        remedy = offer(_explain_request(key.key_id[:16]), "correct")
        raise OptionError(f"keys: the key of {key.description} is recovered only to a file that you name", remedy)


def require_plain_file(key: DiskKey, item: key_recovery.KeyItem) -> None:
    """Raise OptionError unless the item describes a file that cryptsetup accepts and only its owner can read."""
    require_file(key, item["key"])
    inapplicable = {
        "format": item["format"] is not None,
        "passphrase": item["passphrase"] is not None,
        "mode": read_mode(item["mode"]) != 0o600,
    }
    for option, is_set in inapplicable.items():
        if is_set:
            remedy = offer("leave it out", "correct")
            raise OptionError(f"{option}: {item['key']} gets a disk key, as plain text with mode 0600", remedy)


def _describe_omission(volume: str) -> Message:
    remedy = Remedy(f"If the volume does not unlock, {_explain_request(volume)}")
    return Message("disk-key-not-requested", f"The disk key of {volume} is omitted", remedy, place=volume)


def _read_all(vault: Vault) -> list[DiskKey]:
    keys: list[DiskKey] = []
    for key_id, revisions in groupby(records.iterate_all_valid(vault), key=lambda revision: revision.key_id):
        keys.extend(find_disk_keys({key_id: revisions}).values())
    return keys


def _find_matches(keys: Sequence[DiskKey], name: str) -> list[DiskKey]:
    """Return the keys that match the name in any of its possible meanings, or raise ObjectNotFound."""
    matches = [key for key in keys if _is_match(key, name)]
    if matches:
        return matches
    known_names: set[str] = set()
    for key in keys:
        known_names.update((key.host, key.uuid, key.volume))
    hint = escape_controls(suggest(name, known_names))
    remedy = offer("Give the host's inventory name, the volume's UUID or a key ID, and check keyops_vault", "correct")
    raise ObjectNotFound(f"disk: the vault has no disk key of {name!r}{hint}", remedy)


def _is_match(key: DiskKey, name: str) -> bool:
    if name == key.host:
        return True
    volume = _VOLUME.fullmatch(name)
    if volume:
        return volume["uuid"].lower() == key.uuid.lower() and volume["host"] in (None, key.host)
    digits = _KEY_ID.fullmatch(name.lower())
    return digits is not None and key.key_id.startswith(digits[1])


def _read_slots(vault: Vault, keys: Sequence[DiskKey]) -> dict[str, _Slot]:
    """Return each key's slot by key ID. Only the notes of the key's own host count."""
    notes_by_host = slot_notes.read(vault, {key.host for key in keys})
    slots = {}
    for key in keys:
        slots[key.key_id] = _Slot()
        for position, note in enumerate(notes_by_host[key.host]):
            if note.key_id == key.key_id:
                slots[key.key_id] = _Slot(note.state, escape_controls(note.device), position)
    return slots


def _require_one_volume(name: str, best_first: Sequence[DiskKey], slots: Mapping[str, _Slot]) -> None:
    entries: dict[str, str] = {}
    for key in best_first:
        entries.setdefault(key.volume, f"{key.volume} ({slots[key.key_id].device}, archived {key.created[:10]})")
    if len(entries) > 1:
        remedy = offer("Set keyops_request_disk to one of them, as HOST:UUID", "correct")
        listing = join_first(sorted(entries.values()), _MAX_LISTED)
        raise OptionError(f"disk: {name!r} matches {len(entries)} volumes: {listing}", remedy)


def _explain_request(disk: str) -> str:
    selection = format_assignment("keyops_request_disk", disk)
    return f"run the playbook request with {selection} and keyops_request_destination=FILE"
