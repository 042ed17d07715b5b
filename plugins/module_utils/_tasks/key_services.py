# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Maintain the certificate copies that a host's services read, and track whether they have loaded the current files.

The default step updates the copies (service_updates.py). The step ``attempt`` records which services are running before
they are notified, so that no later run takes one that did not come back for one that was stopped on purpose. For
``confirm`` and ``restore``, see service_checks.py; for ``trust``, trust_files.py.

An error in one key's options or files is reported in its row, and does not affect the other keys.
"""

from __future__ import annotations

import contextlib
from dataclasses import replace
from typing import TYPE_CHECKING

from .._base import receipt_files
from .._base.errors import KeyopsError
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._lifecycle.rotation import full_disks, served_notes, service_commands, service_updates
from .._lifecycle.rotation.served_notes import ServedNote
from .._protocol import key_services as protocol

if TYPE_CHECKING:
    from .._lifecycle.rotation.store import RestoringStore

_Task = HostTask[protocol.Options]


def run(task: _Task) -> AnyFlowResult:
    """Run the step that the controller requests."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    if task.step == protocol.ATTEMPT.name:
        return _record_attempt(task, state_dir)
    if task.step == protocol.CONFIRM.name:
        return _confirm(task, state_dir)
    if task.step == protocol.RESTORE.name:
        return _restore(task, state_dir)
    if task.step == protocol.TRUST.name:
        # Not at the top: only items with ca_file or crl_file need the X.509 library.
        from .._lifecycle.rotation import trust_files

        return trust_files.update(task, state_dir)
    return service_updates.run(task)


def _record_attempt(task: _Task, state_dir: str) -> FlowResult[protocol.AttemptReply, protocol.AttemptRow]:
    """Record and return, for each key, those of its services that must be running after they are notified.

    The rows report what earlier notifications have left.
    """
    request = task.read_relay(protocol.ATTEMPT)
    awaited_before = served_notes.list_awaited_services(state_dir)
    notes = {}
    awaited = set(request["running"])
    for item in task.params["keys"]:
        note = served_notes.read(state_dir, item["key"]) or ServedNote("", "", pending=True)
        notes[item["key"]] = note
        awaited.update(request["failed"] if note.running is None else note.running)
    awaited |= awaited_before.intersection(request["failed"])  # the notification of any key may have caused that

    unobserved = awaited_before.intersection(request["parts"])
    stopped = unobserved.difference(request["running"], request["failed"])
    commanded = service_commands.list_commanded(unobserved, may_pause=bool(stopped))
    awaited |= commanded  # a restart stops its service for a while

    expected = {}
    rows = []
    for item in task.params["keys"]:
        key = item["key"]
        units = []
        for name in awaited.intersection([*item["reload"], *item["restart"]]):
            units += [name, *request["parts"].get(name, ())]
        expected[key] = sorted(awaited.intersection(units))
        if key not in request["versions"]:
            rows.append(protocol.AttemptRow(key=key, awaited=[], commanded=[], actions={}))
            continue
        # A service stays in the note although the item no longer names it, since that may be a typing error.
        running = tuple(sorted({*expected[key], *(notes[key].running or ())}))
        actions = _plan_records(notes[key], request["versions"][key], expected[key], request["stamps"])
        if (notes[key].running, notes[key].actions) != (running, actions) and not task.check_mode:
            is_repeated = notes[key].pending and notes[key].running == running  # as after a restore
            with full_disks.tolerate() if is_repeated else contextlib.nullcontext():
                served_notes.write(state_dir, key, replace(notes[key], pending=True, running=running, actions=actions))
        row = protocol.AttemptRow(
            key=key,
            awaited=sorted(awaited_before.intersection(units)),
            commanded=sorted(commanded.intersection(units)),
            actions=actions,
        )
        rows.append(row)
    return FlowResult(False, rows, relay=expected)


def _plan_records(
    note: ServedNote, version: str, units: list[str], stamps: dict[str, str]
) -> dict[str, protocol.ActionRecord]:
    """Return the note's actions for this version, and a new one for each other unit whose outcome could be proven."""
    actions = {unit: action for unit, action in note.actions.items() if action["version"] == version}
    for unit in units:
        if unit in stamps and unit not in actions:
            actions[unit] = protocol.ActionRecord(version=version, stamp=stamps[unit], is_overdue=False)
    return actions


def _confirm(task: _Task, state_dir: str) -> FlowResult[None, protocol.ConfirmationRow]:
    """Verify the notified services, and record what they have loaded."""
    # Not at the top: most runs notify no service.
    from .._lifecycle.rotation import service_checks

    rows = service_checks.confirm(task.params["keys"], task.read_relay(protocol.CONFIRM), _open_store, state_dir)
    return FlowResult(False, rows)


def _restore(task: _Task, state_dir: str) -> FlowResult[protocol.UpdateReply, protocol.Row]:
    """Restore the previous version of each key, and update its copies."""
    # Not at the top: most runs restore nothing.
    from .._lifecycle.rotation import service_checks

    versions = task.read_relay(protocol.RESTORE)
    failed_rows = {}
    for item in task.params["keys"]:
        try:
            service_checks.restore(item, versions[item["key"]], _open_store, state_dir)
        except KeyopsError as error:
            failed_rows[item["key"]] = service_updates.build_failed_row(item, error)

    updated = service_updates.run(task)
    rows = [failed_rows.get(row["key"], row) for row in updated.results]
    return replace(updated, changed=True, results=rows)


def _open_store() -> RestoringStore:
    """Open the store of key files, the only one that can undo a switch."""
    # Not at the top: most runs restore nothing.
    from .._stores.files.restoring import FileRestore

    return FileRestore()
