# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Change the mode, owner or group of existing private key files.

1. Read each file safely (safe_files.py): no symbolic link of another user may lead to it, and it must have one name.
2. Check that it holds a private key, and the expected one if a key ID is given. No other file changes its owner.
3. Only then set the mode and owner, on the file that was read.

An item that cannot be fixed gets an error in its result row; the other items are still fixed.
"""

from __future__ import annotations

from .._base.errors import FileMissing, KeyopsError, KeyUnreadable, WrongPassphrase
from .._base.fs import safe_files
from .._base.host_task import FlowResult, HostTask
from .._lifecycle.key_access.key_files import MAX_KEY_FILE_SIZE, read_mode
from .._pki.discovery import file_contents
from .._pki.keys import file as key_file
from .._protocol import private_key_permissions as protocol
from .._protocol.common import Diff
from .._protocol.private_key_info import AGE, TSS2


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Set the mode, owner and group of each key file, and report them before and after."""
    for item in task.params["keys"]:
        if item["mode"] is not None:
            read_mode(item["mode"])  # refuse an invalid mode before any file is changed

    rows = []
    diff = []
    for item in task.params["keys"]:
        row = _fix_permissions(item, task.check_mode)
        rows.append(row)
        if row["changed"]:
            key = row["key"]
            diff.append(Diff(before_header=key, after_header=key, before=row["before"], after=row["after"]))
    return FlowResult(bool(diff), rows, diff)


def _fix_permissions(item: protocol.KeyItem, check_mode: bool) -> protocol.Row:
    """Set the mode, owner and group of one key file, and return its result row, which includes any error."""
    row: protocol.Row = {"key": item["key"], "changed": False, "before": None, "after": None, "error": None}
    try:
        file = safe_files.read_existing(item["key"], MAX_KEY_FILE_SIZE)
        if file is None:
            raise FileMissing(f"{item['key']}: it does not exist")
        row["before"] = _describe_permissions(file)
        row["after"] = row["before"]
        _check_key(file, item["key_id"])

        mode = file.mode if item["mode"] is None else read_mode(item["mode"])
        if safe_files.needs_attribute_change(file, mode, item["owner"], item["group"]):
            if not check_mode:
                safe_files.set_attributes(file, mode, item["owner"], item["group"])
            row["changed"] = True
            row["after"] = {
                "mode": f"{mode:04o}",
                "owner": item["owner"] or file.owner,
                "group": item["group"] or file.group,
            }
    except KeyopsError as error:
        row["error"] = str(error)
    return row


def _describe_permissions(file: safe_files.ExistingFile) -> protocol.Permissions:
    """Return a file's octal mode, owner and group."""
    return {"mode": f"{file.mode:04o}", "owner": file.owner, "group": file.group}


def _check_key(file: safe_files.ExistingFile, key_id: str | None) -> None:
    """Raise KeyUnreadable unless the file holds the private key with this ID, or any private key if the ID is None."""
    for found in file_contents.read(file.content).keys:
        # Only the search's parser reads these two file formats.
        if found.container in (AGE, TSS2) and (key_id is None or (found.facts and found.facts.key_id == key_id)):
            return
    try:
        actual_id = key_file.read_facts(file.content, None).key_id
    except WrongPassphrase:
        if key_id is not None:
            raise
        return
    if key_id not in (None, actual_id):
        raise KeyUnreadable(f"{file.path}: it holds another private key than the one that was audited; audit again")
