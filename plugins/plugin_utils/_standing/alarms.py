# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notes that evidence of signing was found for an archived key. Any object under a key's name is an alarm.

The evidence may be forged, so an alarm blocks nothing. It is shown to everyone who asks for the key or approves its
recovery. The event log has every alarm too, but finding one there means reading the whole log.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-alarm/1"
#: The actions whose alarms are about signing. That of a compromise is about theft.
_ACTIONS = ("archive", "freeze", "audit")
_LONGEST_REASON = 300
#: A note under this name, which no key has, means that every alarm of the log has its note.
_COMPLETE = "0"
_PAGE = 200


def make_objects(reasons: Mapping[str, str]) -> dict[str, bytes]:
    """Return the notes for these reasons, by path; ``reasons`` is by key ID."""
    objects = {}
    for key_id, reason in reasons.items():
        objects[paths.alarm(key_id)] = notes.dump(_FORMAT, key_id=key_id, reason=reason[:_LONGEST_REASON])
    return objects


def add(vault: Vault, reasons: Mapping[str, str]) -> bool:
    """Note an alarm for each key ID that has none yet, and return whether any was new."""
    objects = make_objects(reasons)
    existing = vault.exists(objects)
    new_objects = {path: content for path, content in objects.items() if path not in existing}
    if not new_objects:
        return False
    created = vault.create(new_objects)
    return bool(created)


def read(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the reason of the first alarm of each of these keys that has one."""
    key_ids_by_path = {paths.alarm(key_id): key_id for key_id in key_ids}
    reasons = {}
    for path, content in vault.read(key_ids_by_path).items():
        note = notes.load(content, _FORMAT, ("key_id", "reason"))
        key_id = key_ids_by_path[path]
        reasons[key_id] = show(note["reason"]) if note else "the note of its alarm is damaged"
    return reasons


def add_logged(vault: Vault, reasons: Mapping[str, str]) -> bool:
    """Note all alarms of the log, and that this was done. Return whether an alarm was new."""
    changed = add(vault, reasons)
    add(vault, {_COMPLETE: ""})
    return changed


def read_with_log(vault: Vault, key_ids: Collection[str]) -> dict[str, str]:
    """Return the same as ``read``, and search the log unless the playbook agents has noted its alarms."""
    stored = read(vault, [*key_ids, _COMPLETE])
    if _COMPLETE in stored:
        del stored[_COMPLETE]
        return stored

    events = paging.walk_objects(vault, paths.EVENTS, _PAGE)
    candidates = (content for _path, content in events if may_be_alarm(content))
    logged = find_in_events(event_statement.parse_all(candidates))
    reasons = {key_id: logged[key_id] for key_id in key_ids if key_id in logged}
    reasons.update(stored)
    return reasons


def may_be_alarm(content: bytes) -> bool:
    """Return whether a stored event must be parsed to find the alarms. A signed event is base64."""
    return content.startswith(b'{"payload":') or b'"outcome":"alarm"' in content


def read_all(vault: Vault) -> dict[str, str]:
    """Return the reasons of all alarms. On a server, this needs the duty auditor or migrator."""
    alarm_paths = paging.walk_paths(vault, paths.alarm(""))
    key_ids = (path.rpartition("/")[2] for path in alarm_paths)
    return read(vault, key_ids)


def find_in_events(events: Iterable[Event]) -> dict[str, str]:
    """Return the first alarm of each key in these events. Release 1.0.0 wrote no notes."""
    reasons: dict[str, str] = {}
    for event in events:
        if event.outcome != "alarm" or event.action not in _ACTIONS:
            continue
        for key_id, detail in event.keys:
            if key_id:
                reasons.setdefault(key_id, show(f"{event.host}: {detail}"))
    return reasons


def list_warnings(reasons: Mapping[str, str]) -> list[str]:
    """Return a warning for each alarm; ``reasons`` is by key ID."""
    return [
        f"ALARM: there is evidence that the archived key {key_id[:16]}... signs ({reason}). Anyone who recovers it "
        "could forge its owner's signatures"
        for key_id, reason in sorted(reasons.items())
    ]
