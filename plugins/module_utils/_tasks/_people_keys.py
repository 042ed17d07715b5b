# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the station's steps of the playbook people (_protocol/_people_keys.py).

Steps that write hold one lock for the station. An error concerns only its package, path or name, and is returned.
In check mode they write nothing, and report whether they have anything to do.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable, Iterable, Iterator
from functools import partial

from .._base import receipt_files
from .._base.errors import KeyopsError, StateError
from .._base.formats import canonical, times
from .._base.fs import safe_files
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.remedies import offer
from .._lifecycle.certification import refused_certificates
from .._lifecycle.people import address_book, delivery_receipts, releases, table_files
from .._lifecycle.people.layout import Layout, is_work_name, list_names
from .._lifecycle.people.work_directories import WorkDirectory
from .._protocol import _people_keys as protocol

#: Seconds to wait for a step of another run.
_LOCK_TIMEOUT = 120.0


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Inspect the station, write people's files and pages, or hand them over."""
    layout = Layout.from_options(receipt_files.choose_state_dir(task.params["state_dir"]), task.params["directory"])
    if task.step == protocol.PACK.name:
        return _pack(layout, task.read_relay(protocol.PACK), task.check_mode)
    if task.step == protocol.CHANGE.name:
        return _change(layout, task.read_relay(protocol.CHANGE), task.check_mode)
    return FlowResult(False, [], relay=_inspect(layout, task.read_relay(protocol.INSPECT)))


def _inspect(layout: Layout, request: protocol.InspectRequest) -> protocol.Station:
    work = {}
    for name in list_names(layout.work_directory):
        path = os.path.join(layout.work_directory, name)
        if is_work_name(name) and os.path.isdir(path) and not os.path.islink(path):
            work[name] = WorkDirectory(path).describe()
    waiting = [path for path in request["waiting"] if layout.is_waiting(path)]
    waiting += [path for path in request["inherited"] if layout.is_waiting(path, is_inherited=True)]
    return protocol.Station(
        time=times.format_time(times.now()),
        directory=layout.directory,
        work_directory=layout.work_directory,
        work=work,
        waiting=waiting,
        directory_aliases=layout.find_aliases(waiting),
        certificates=address_book.read_fingerprints(os.path.join(layout.directory, protocol.CERTIFICATES)),
        refusals=_find_refusals(layout, work.values()),
        delivered=delivery_receipts.list_delivered(layout),
        receipts=delivery_receipts.read_fingerprints(layout),
        tables=table_files.read_digests(layout),
    )


def _find_refusals(layout: Layout, directories: Iterable[protocol.Work]) -> dict[str, str]:
    refusals = {}
    for directory in directories:
        for location in directory["keys"]:
            certificate = f"{os.path.splitext(location)[0]}.pem"
            note = refused_certificates.build_note_path(layout.state_dir, certificate)
            if os.path.lexists(note):
                refusals[location] = note
    return refusals


def _pack(layout: Layout, request: protocol.PackRequest, check_mode: bool) -> FlowResult[None, protocol.PackRow]:
    # Imported lazily: a run with nothing to deliver only inspects.
    from .._lifecycle.people import packing

    if check_mode:
        return FlowResult(bool(request["packages"]), [])

    recipient = None if request["recipient"] is None else canonical.decode_base64(request["recipient"])
    rows = []
    changed = False
    with _lock(layout):
        for package in request["packages"]:
            token = package["token"]
            try:
                outcome = packing.pack(package, recipient, WorkDirectory(layout.locate_work(token)), layout.state_dir)
            except KeyopsError as error:
                rows.append(protocol.PackRow(token=token, digest="", error=error.build_row(), advice=[]))
                continue
            changed |= outcome.was_written
            advice = [message.dump() for message in outcome.advice]
            rows.append(protocol.PackRow(token=token, digest=outcome.digest, error=None, advice=advice))
    return FlowResult(changed, rows)


def _change(
    layout: Layout, request: protocol.ChangeRequest, check_mode: bool
) -> FlowResult[protocol.ChangeReply, None]:
    changes = list(_list_changes(layout, request))
    reply = protocol.ChangeReply(errors={})
    if check_mode or not changes:
        return FlowResult(bool(changes), [], relay=reply)

    changed = False
    with _lock(layout):
        for subject, change in changes:
            try:
                changed |= change()
            except KeyopsError as error:
                reply["errors"].setdefault(subject, error.build_row())
    return FlowResult(changed, [], relay=reply)


def _list_changes(layout: Layout, request: protocol.ChangeRequest) -> Iterator[tuple[str, Callable[[], bool]]]:
    """Yield the subject of each change, and a function that makes it and returns whether it was needed."""
    for path in request.get("withdraw", []):
        yield path, partial(releases.withdraw, layout, path)
    for token in request.get("clear", []):
        yield token, partial(releases.clear, layout, token)
    for token in request.get("start", []):
        yield token, partial(_start, layout, token)
    for release in request.get("release", []):
        yield release["token"], partial(releases.release, layout, release)
    for name in request.get("unpublish", []):
        yield name, partial(address_book.unpublish, layout, name)
    for name, text in request.get("publish", {}).items():
        yield name, partial(address_book.publish, layout, name, text)
    for name, text in request.get("tables", {}).items():
        yield name, partial(table_files.write, layout, name, text)


def _start(layout: Layout, token: str) -> bool:
    """Create a working directory, and those that its release will need. Return whether it is new."""
    path = layout.locate_work(token)
    is_new = not os.path.isdir(path)
    layout.create()
    safe_files.create_private_directory(path)
    return is_new


def _lock(layout: Layout) -> contextlib.AbstractContextManager[None]:
    return safe_files.hold_locks(layout.state_dir, [layout.work_directory], _LOCK_TIMEOUT, _explain_busy)


def _explain_busy(directory: str, holder: str) -> StateError:
    return StateError(f"{directory}: another run is working there ({holder})", offer("run again", "repeat") + " later")
