# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remove the state directory of a retired host. Only files with names that this collection uses are removed."""

from __future__ import annotations

import contextlib
import os
import re

from .._base import messages, receipt_files, remedies
from .._base.formats.names import join_first
from .._base.fs import safe_files
from .._base.host_task import FlowResult, HostTask
from .._base.messages import Message
from .._base.remedies import Remedy
from .._pki.discovery import mounts
from .._protocol import host_retirement as protocol

_DIRECTORIES = (
    "certificate_requests",
    "certificates",
    "data",
    "disks",
    "exports",
    "dropped",
    "held",
    "leftovers",
    "locks",
    "probes",
    "receipts",
    "refused",
    "replaced",
    "requests",
    "rewrites",
    "roots",
    "rotations",
    "agreed",
    "served",
    "uninstalled",
)
#: Removed only if empty: an entry is a key's only sealed form, or marks a key that may still be on its token.
_UNFINISHED_WORK_DIRECTORIES = ("presealed", "rehearsals", "untested")
_STATE_FILE_NAME = re.compile(r"[0-9a-f]{16,64}(\.[a-z]+)?|[0-9a-f]+-[0-9a-f]{8}\.pem")
_REQUESTER_FILES = ("requester.key", "requester.pem")


def run(task: HostTask[protocol.Options]) -> FlowResult[protocol.StorageReply | None, None]:
    """Remove this collection's state files from a retired host, and warn about any other files that remain."""
    if task.step == protocol.CHECK_VAULT.name:  # _vault_match.py has already done this step's work
        return FlowResult(False, [])
    if task.step == protocol.INSPECT_STORAGE.name:
        kinds = mounts.classify(task.read_relay(protocol.INSPECT_STORAGE)["paths"])
        return FlowResult(False, [], relay=protocol.StorageReply(hostname=os.uname().nodename, kinds=kinds))

    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    candidates = [os.path.join(state_dir, name) for name in _DIRECTORIES]
    directories = [path for path in candidates if os.path.isdir(path)]
    files = _list_state_files(state_dir, directories)
    if task.check_mode:
        return FlowResult(bool(files), [])

    for path in files:
        safe_files.remove(path)
    directories += [os.path.join(state_dir, name) for name in _UNFINISHED_WORK_DIRECTORIES]
    for path in (*directories, state_dir):
        with contextlib.suppress(OSError):  # the warning below lists what remains
            os.rmdir(path)

    if os.path.isdir(state_dir):
        remaining = sorted(os.listdir(state_dir))
        if remaining:
            cause = f"{state_dir} was not removed, because it still contains {join_first(remaining, 10)}"
            remedy = remedies.NONE
            if "people" in remaining:
                remedy = Remedy(f"Take any files and pages that people still need, then delete {state_dir}/people")
            messages.report(Message("state-directory-kept", cause, remedy, place=state_dir))
    return FlowResult(bool(files), [])


def _list_state_files(state_dir: str, directories: list[str]) -> list[str]:
    """Return the paths of this collection's files in the state directory and the given subdirectories."""
    files = []
    for directory in directories:
        for name in os.listdir(directory):
            if _STATE_FILE_NAME.fullmatch(name):
                files.append(os.path.join(directory, name))
    for name in _REQUESTER_FILES:
        path = os.path.join(state_dir, name)
        if os.path.lexists(path):
            files.append(path)
    return files
