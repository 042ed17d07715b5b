# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Maintain the certificate copies that a host's services read, and track whether they have loaded the current files.

The default step:

1. A key is *ready* if it exists and its certificate, if it has one, matches it. Services are never notified of a pair
   that they could not load.
2. ``leaf``, ``chain`` and ``fullchain`` of ready keys are updated from ``certificate``.
3. The *version* of a key is a digest of its key ID and certificates. It is *pending* until the services are observed
   with it, or the task lists it in ``notified``, so a run that is killed or whose reload fails leaves the work to the
   next one.
4. A key that is seen for the first time is pending only if this collection installed its certificate or has just
   switched it, or the task lists it as changed. Adopting a host restarts nothing.

The step ``attempt`` records which services are running before they are notified, so that no later run takes one that
did not come back for one that was stopped on purpose. For ``confirm`` and ``restore``, see service_checks.py.

An error in one key's options or files is reported in its row, and does not affect the other keys.
"""

from __future__ import annotations

from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import (
    certificate_copies,
    installed_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_services as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import Diff
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import served_keys, served_notes
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.served_keys import ServedKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.served_notes import ServedNote

_Task = HostTask[protocol.Options]


def run(task: _Task) -> AnyFlowResult:
    """Run the step that the controller requests."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    if task.step == protocol.ATTEMPT.name:
        return _record_attempt(task, state_dir)
    if task.step == protocol.CONFIRM.name:
        return _confirm(task, state_dir)
    if task.step == protocol.RESTORE.name:
        return _restore(task, state_dir)
    return _update(task, state_dir)


def _check_verify_option(item: protocol.KeyItem) -> None:
    """Raise OptionError if a key's option ``verify`` is invalid."""
    if item["verify"] is None:
        return

    # Not at the top: it loads the TLS code, which only this option needs.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._certification import served_certificates

    try:
        served_certificates.check_option(item["verify"], bool(item["certificate"]))
    except OptionError as error:
        raise OptionError(f"{item['key']}: {error}") from error


def _update(task: _Task, state_dir: str) -> FlowResult[protocol.UpdateReply, protocol.Row]:
    """Update the leaf and chain files, and report the keys whose services must be notified."""
    rows = []
    diff: list[Diff] = []
    warnings: list[str] = []
    is_current = True
    path_counts = certificate_copies.count_paths(task.params["keys"])
    for item in task.params["keys"]:
        try:
            certificate_copies.check_paths(item, path_counts)
            _check_verify_option(item)
            row, note_was_current = _update_key(served_keys.read(item, state_dir), task, state_dir, diff, warnings)
        except KeyopsError as error:
            row = _build_failed_row(item, error)
            note_was_current = False
        rows.append(row)
        if row["pending"] or not note_was_current:
            is_current = False

    reply = protocol.UpdateReply(current=is_current and not (diff or warnings))
    return FlowResult(bool(diff), rows, diff, reply, warnings=warnings)


def _update_key(
    key: ServedKey, task: _Task, state_dir: str, diff: list[Diff], warnings: list[str]
) -> tuple[protocol.Row, bool]:
    """Update one key's note and then its copies. Return its row, and whether the note was already up to date."""
    location = key.item["key"]
    if key.mismatch:
        warnings.append(key.mismatch)
    copies = certificate_copies.plan_copies(key.item, key.ders, warnings) if key.version else ()

    old_note = served_notes.read(state_dir, location)
    note = _plan_note(key, old_note, bool(copies), task, state_dir)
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
    row["pending"] = note.pending and bool(key.version)
    return row, note == old_note


def _plan_note(
    key: ServedKey, old_note: ServedNote | None, has_new_copies: bool, task: _Task, state_dir: str
) -> ServedNote:
    """Return what the key's note must say."""
    loaded = ServedNote(key.key_id, key.version)
    if not key.version:  # the services need it as soon as it is ready
        return replace(old_note or loaded, pending=True)
    if key.version in task.params["notified"]:
        return loaded

    is_listed_as_changed = key.item["key"] in task.params["changed_keys"]
    if old_note:
        is_outdated = old_note.pending or old_note.version != key.version or has_new_copies
        if not (is_outdated or is_listed_as_changed):
            return loaded
        return replace(old_note, key_id=key.switch.old_key_id if key.switch else old_note.key_id, pending=True)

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
        "error": None,
    }


def _build_failed_row(item: protocol.KeyItem, error: KeyopsError) -> protocol.Row:
    return {**_build_row(item), "error": {"class": type(error).__name__, "message": str(error)}}


def _record_attempt(task: _Task, state_dir: str) -> FlowResult[dict[str, list[str]], None]:
    """Record and return, for each key, those of its services that must be running after they are notified."""
    request = task.read_relay(protocol.ATTEMPT)
    notes = {}
    awaited = set(request["running"])
    for item in task.params["keys"]:
        note = served_notes.read(state_dir, item["key"]) or ServedNote("", "", pending=True)
        notes[item["key"]] = note
        awaited.update(request["failed"] if note.running is None else note.running)
    if request["failed"]:  # the notification of any other key may have caused that
        awaited |= served_notes.list_awaited_services(state_dir).intersection(request["failed"])

    expected = {}
    for item in task.params["keys"]:
        key = item["key"]
        expected[key] = sorted(awaited.intersection([*item["reload"], *item["restart"]]))
        if notes[key].running != tuple(expected[key]) and not task.check_mode:
            served_notes.write(state_dir, key, replace(notes[key], pending=True, running=tuple(expected[key])))
    return FlowResult(False, [], relay=expected)


def _confirm(task: _Task, state_dir: str) -> FlowResult[None, protocol.ConfirmationRow]:
    """Verify the notified services, and record what they have loaded."""
    # Not at the top: most runs notify no service.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import service_checks

    warnings: list[str] = []
    rows = service_checks.confirm(task.params["keys"], task.read_relay(protocol.CONFIRM), state_dir, warnings)
    return FlowResult(False, rows, warnings=warnings)


def _restore(task: _Task, state_dir: str) -> FlowResult[protocol.UpdateReply, protocol.Row]:
    """Restore the previous version of each key, and update its copies."""
    # Not at the top: most runs restore nothing.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import service_checks

    versions = task.read_relay(protocol.RESTORE)
    failed_rows = {}
    warnings: list[str] = []
    for item in task.params["keys"]:
        try:
            service_checks.restore(item, versions[item["key"]], state_dir, warnings)
        except KeyopsError as error:
            failed_rows[item["key"]] = _build_failed_row(item, error)

    updated = _update(task, state_dir)
    rows = [failed_rows.get(row["key"], row) for row in updated.results]
    return replace(updated, changed=True, results=rows, warnings=[*warnings, *updated.warnings])
