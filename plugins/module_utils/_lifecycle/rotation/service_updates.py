# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Update the certificate copies that services read, and find the keys whose services must be notified.

1. A key is *ready* if it exists and its certificate, if it has one, matches it. Services are never notified of a pair
   that they could not load.
2. ``leaf``, ``chain`` and ``fullchain`` of ready keys are updated from ``certificate``.
3. The *version* of a key is a digest of its key ID and certificates. It is *pending* until the services are observed
   with it, so a run that is killed or whose reload fails leaves the work to the next one.
4. A key that is seen for the first time is pending only if this collection installed its certificate or has just
   switched it, or the task lists it as changed. Adopting a host restarts nothing.
5. A key with ``verify`` also stays pending until that has passed for the installed certificate. If its services have
   been notified, they are only checked.

This is the only step of key_services that applied_keys runs, so its payload omits the others.
"""

from __future__ import annotations

from dataclasses import replace

from ..._base import messages, receipt_files
from ..._base.errors import KeyopsError, OptionError
from ..._base.host_task import FlowResult, HostTask
from ..._base.messages import Message
from ..._protocol import key_services as protocol
from ..._protocol.common import Diff
from ..certification import certificate_copies, installed_certificates, verify_option
from . import served_keys, served_notes
from .served_keys import ServedKey
from .served_notes import ServedNote

_Task = HostTask[protocol.Options]


def run(task: _Task) -> FlowResult[protocol.UpdateReply, protocol.Row]:
    """Update the leaf and chain files, and report the keys whose services must be notified."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    rows = []
    diff: list[Diff] = []
    found: list[Message] = []
    is_current = True
    path_counts = certificate_copies.count_paths(task.params["keys"])
    for item in task.params["keys"]:
        try:
            certificate_copies.check_paths(item, path_counts)
            _check_verify_option(item)
            with messages.hold() as held:
                row, note_was_current = _update_key(served_keys.read(item, state_dir), task, state_dir, diff)
            found += held
        except KeyopsError as error:
            row = build_failed_row(item, error)
            note_was_current = False
        rows.append(row)
        if row["pending"] or not note_was_current:
            is_current = False

    messages.report(*found)
    # The controller discards the messages of an inspection, so they must make it run this step.
    reply = protocol.UpdateReply(current=is_current and not (diff or found))
    return FlowResult(bool(diff), rows, diff, reply)


def _check_verify_option(item: protocol.KeyItem) -> None:
    """Raise OptionError if a key's option ``verify`` is invalid."""
    if item["verify"] is None:
        return

    try:
        verify_option.check(item["verify"], bool(item["certificate"]))
    except OptionError as error:
        raise OptionError(f"{item['key']}: {error.cause}", error.remedy) from error


def _update_key(key: ServedKey, task: _Task, state_dir: str, diff: list[Diff]) -> tuple[protocol.Row, bool]:
    """Update one key's note and then its copies. Return its row, and whether the note was already up to date."""
    location = key.item["key"]
    if key.mismatch:
        messages.report(key.mismatch)
    copies = certificate_copies.plan_copies(key.item, key.ders) if key.version else ()

    old_note = served_notes.read(state_dir, location)
    note = _plan_note(key, old_note, bool(copies), task, state_dir)
    if key.switch and location in task.params["changed_keys"]:
        note = replace(note, announced=key.key_id)
    if not task.check_mode:
        if note != old_note:
            served_notes.write(state_dir, location, note)
        certificate_copies.write(copies, state_dir)
    diff += [certificate_copies.build_diff(copy) for copy in copies]

    row = _build_row(key.item)
    row["key_id"] = key.key_id or None
    row["old_key_id"] = note.key_id or None
    row["version"] = key.version or None
    row["changed"] = bool(copies)
    row["only_check"] = bool(key.item["verify"]) and not (note.pending or note.has_verified(key.identity))  # 5
    row["is_announced"] = key.switch is not None and note.announced == key.key_id and not note.pending
    row["pending"] = row["only_check"] or (note.pending and bool(key.version))
    return row, note == old_note


def mark_pending(key: ServedKey, task: _Task, state_dir: str) -> None:
    """Record that a key's services must be notified, before another file that they read is changed."""
    old_note = served_notes.read(state_dir, key.item["key"])
    note = replace(_plan_note(key, old_note, True, task, state_dir), pending=True)
    if note != old_note:
        served_notes.write(state_dir, key.item["key"], note)


def _plan_note(
    key: ServedKey, old_note: ServedNote | None, has_new_copies: bool, task: _Task, state_dir: str
) -> ServedNote:
    """Return what the key's note must say."""
    loaded = ServedNote(key.key_id, key.version)
    if not key.version:  # the services need it as soon as it is ready
        return replace(old_note or loaded, pending=True)

    is_listed_as_changed = key.item["key"] in task.params["changed_keys"]
    if old_note:
        is_outdated = old_note.pending or old_note.version != key.version or has_new_copies
        if not (is_outdated or is_listed_as_changed):
            return replace(old_note, key_id=key.key_id, running=(), actions={})
        note = replace(old_note, key_id=key.switch.old_key_id if key.switch else old_note.key_id, pending=True)
        return note.remove_stamps() if has_new_copies else note

    if key.switch:  # 4
        return ServedNote(key.switch.old_key_id, "", pending=True)
    installed = installed_certificates.read_note(state_dir, key.certificate)
    if is_listed_as_changed or (installed and installed.replaced):
        return ServedNote(key.key_id, "", pending=True)
    if installed:
        return ServedNote("", "", pending=True)
    return loaded


def _build_row(item: protocol.KeyItem) -> protocol.Row:
    """Return the row of a key about which nothing is known."""
    return {
        "key": item["key"],
        "certificate": item["certificate"],
        "reload": item["reload"],
        "restart": item["restart"],
        "key_id": None,
        "old_key_id": None,
        "version": None,
        "changed": False,
        "pending": False,
        "only_check": False,
        "is_announced": False,
        "error": None,
    }


def build_failed_row(item: protocol.KeyItem, error: KeyopsError) -> protocol.Row:
    """Return the row of a key that has this error."""
    return {**_build_row(item), "error": error.build_row()}
