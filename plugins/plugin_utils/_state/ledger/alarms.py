# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store alarms in the vault: notes that there is evidence of signing for an archived key.

Any object at a key's alarm path counts as an alarm. The evidence may be forged, so an alarm blocks nothing. It is shown
to everyone who requests the key or approves its recovery. The event log has every alarm too, but finding one there
means reading the whole log.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._pki.statements.event_statement import Event
from ..vault import paging
from ..vault.contract import Vault
from .entries import notes

_FORMAT = "keyops-alarm/1"
#: The actions whose alarm events are about signing. The alarm event of a compromise is about theft.
_SIGNING_ALARM_ACTIONS = ("archive", "freeze", "audit")
_MAX_REASON_LENGTH = 300
#: An alarm object for this ID, which no key has, marks that every alarm in the event log also has its own object.
_COMPLETE_MARKER_ID = "0"


def build_objects(reasons: Mapping[str, str]) -> dict[str, bytes]:
    """Build JSON notes that warn that archived encryption keys are also used to sign, and return them by vault path.

    ``reasons`` has a description of the evidence, by key ID.
    """
    objects = {}
    for key_id, reason in reasons.items():
        objects[paths.alarm(key_id)] = notes.dump(_FORMAT, key_id=key_id, reason=reason[:_MAX_REASON_LENGTH])
    return objects


def add(vault: Vault, reasons: Mapping[str, str]) -> bool:
    """Store a note in the vault for each archived encryption key that appears to be used for signing too.

    ``reasons`` describes the evidence, by key ID. Existing notes are kept. Return whether any note was new.
    """
    objects = build_objects(reasons)
    existing = vault.exists(objects)
    new_objects = {path: content for path, content in objects.items() if path not in existing}
    if not new_objects:
        return False
    created = vault.create(new_objects)
    return bool(created)


def read(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return, by key ID, the stored evidence that these archived encryption keys are also used to sign.

    Keys without such evidence are left out. The vault keeps only the first report for each key.
    """
    key_ids_by_path = {paths.alarm(key_id): key_id for key_id in key_ids}
    reasons = {}
    for path, content in vault.read(key_ids_by_path).items():
        note = notes.load(content, _FORMAT, ("key_id", "reason"))
        key_id = key_ids_by_path[path]
        reasons[key_id] = escape_controls(note["reason"]) if note else "the note of its alarm is damaged"
    return reasons


def add_logged(vault: Vault, reasons: Mapping[str, str]) -> bool:
    """Store the event log's reports that archived encryption keys are also used to sign as separate vault objects.

    ``reasons`` has the reports by key ID. A marker is stored too, which tells readers that they need not search the
    log. Return whether any report was new.
    """
    changed = add(vault, reasons)
    add(vault, {_COMPLETE_MARKER_ID: ""})
    return changed


def read_with_log(
    vault: Vault, key_ids: Collection[str], read_events: Callable[[Vault], Iterable[Event]]
) -> dict[str, str]:
    """Return, by key ID, any recorded evidence that these archived encryption keys are also used to sign.

    The evidence is read from separate vault objects. The event log is searched too, unless a marker shows that all its
    reports were copied to such objects. ``read_events`` must return at least the events with the outcome ``alarm``.
    """
    stored = read(vault, [*key_ids, _COMPLETE_MARKER_ID])
    if _COMPLETE_MARKER_ID in stored:
        del stored[_COMPLETE_MARKER_ID]
        return stored

    logged = find_in_events(read_events(vault))
    reasons = {key_id: logged[key_id] for key_id in key_ids if key_id in logged}
    reasons.update(stored)
    return reasons


def may_be_alarm(content: bytes) -> bool:
    """Return, without parsing it, whether an event log entry may report a security alert (the outcome ``alarm``).

    This is true for every signed entry, because its payload is base64 and cannot be searched.
    """
    return content.startswith(b'{"payload":') or b'"outcome":"alarm"' in content


def read_all(vault: Vault) -> dict[str, str]:
    """Return, by key ID, all stored evidence that archived encryption keys are also used to sign.

    On a vault server, the credential must have the role ``auditor`` or ``migrator``, which may list these objects.
    """
    alarm_paths = paging.walk_paths(vault, paths.alarm(""))
    key_ids = (path.rpartition("/")[2] for path in alarm_paths)
    return read(vault, key_ids)


def find_in_events(events: Iterable[Event]) -> dict[str, str]:
    """Return, by key ID, the first logged evidence that an archived encryption key is also used to sign.

    Release 1.0.0 stored such evidence only in the event log.
    """
    reasons: dict[str, str] = {}
    for event in events:
        if event.outcome != "alarm" or event.action not in _SIGNING_ALARM_ACTIONS:
            continue
        for key_id, detail in event.keys:
            if key_id:
                reasons.setdefault(key_id, escape_controls(f"{event.host}: {detail}"))
    return reasons


def describe(reasons: Mapping[str, str]) -> list[Message]:
    """Return a message for each archived encryption key that appears to sign too; ``reasons`` is by key ID."""
    return [
        Message(
            "requested-key-may-sign",
            f"ALARM: there is evidence that the archived key {key_id} signs ({reason}). Anyone who recovers it "
            "could forge its owner's signatures",
            key_id=key_id,
        )
        for key_id, reason in sorted(reasons.items())
    ]
