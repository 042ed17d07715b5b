# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report from the export history of key_export which keys this host has exported, and whether it still has them."""

from __future__ import annotations

import os

from .._base import export_history, receipt_files
from .._base.host_task import FlowResult, HostTask
from .._base.locations.location import KeyLocation
from .._pki.keys import reference
from .._protocol import key_export_info as protocol


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Report for each key whether it is on this host, was exported and then removed, or is missing."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    rows = [_inspect_key(item["key"], item["exported_to"], state_dir) for item in task.params["keys"]]
    return FlowResult(False, rows)


def _inspect_key(key: str, destinations: list[str], state_dir: str) -> protocol.Row:
    """Report whether a key file is ``present``, ``delivered`` (exported everywhere, then removed) or ``missing``.

    ``destinations`` are the files or tokens to which the key should have been exported.
    """
    path = reference.parse_path(key).path
    exported_key_ids = []
    for dest in destinations:
        key_id = _find_key_id(path, dest, state_dir)
        if key_id:
            exported_key_ids.append(key_id)

    if os.path.lexists(path):
        state = "present"
    elif destinations and len(exported_key_ids) == len(destinations):
        state = "delivered"
    else:
        state = "missing"
    return {"key": key, "state": state, "key_id": exported_key_ids[0] if exported_key_ids else None}


def _find_key_id(path: str, dest: str, state_dir: str) -> str | None:
    """Return the ID of the key that was in the file ``path`` when it was last exported to the file or token ``dest``.

    Return None if the host has recorded no export to ``dest``, or the last one did not include that file.
    """
    if KeyLocation.parse(dest).file is not None:
        dest = reference.parse_path(dest).path
    history = export_history.read(state_dir, dest)
    if not history:
        return None

    for exported in history[-1].keys:
        if reference.parse_path(exported["key"]).path == path:
            return str(exported["key_id"])
    return None
