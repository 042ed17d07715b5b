# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether ``state: absent`` may remove a key file from a volume that other hosts may mount.

As in a retirement (_workflows/incidents/foreign_keys.py), the file stays if another host in service holds its key at
the same path or, on a network share, at any path. These do not count:

- a banned key;
- a host that has ``state: absent`` for its own file, so that all hosts can give a key up in one run;
- except on a network share, a host that the inventory lacks, which is usually this host's former name.
"""

from __future__ import annotations

from collections.abc import Mapping

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol.private_key import FileOnVolume
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import holders, standing
from ..._state.ledger.holders import Holding
from ..._state.ledger.key_evidence import KeyEvidence
from .token_removal import format_hosts


def find_shared(host: ManagedHost, files: Mapping[str, FileOnVolume]) -> dict[str, Message]:
    """Return, by location, the problem for each of these files that stays."""
    if not files:
        return {}
    key_ids = {file["key_id"] for file in files.values()}
    key_ids -= standing.find_banned(host.required_vault, key_ids)
    others = holders.find_holders(KeyEvidence(host.required_vault, key_ids), host.all_names, [host.name], {})

    shared = {}
    for location, file in files.items():
        holdings = others.get(file["key_id"], {})
        users = [name for name, holding in holdings.items() if _may_use(host, name, holding, location, file)]
        if users:
            shared[location] = _explain(location, file["key_id"], users)
    return shared


def _may_use(host: ManagedHost, other: str, holding: Holding, location: str, file: FileOnVolume) -> bool:
    """Return whether another holder of a file's key may use this very file."""
    if file["is_network_share"]:
        may_see = bool(holding.files) or holding.is_unlocated
    else:
        may_see = holding.has_file(location) and other in host.all_names
    return may_see and not (holding.files or {location}) <= set(host.list_absent_keys(other))


def _explain(location: str, key_id: str, users: list[str]) -> Message:
    text = "To stop using it on this host only, run once with state: unmanaged, and delete its item"
    delete = offer(text, "remove_item", key=location)
    text = "If this file is a separate copy, set destroy_unarchived: true in its item"
    waive = offer(text, "set_option", key=location, option="destroy_unarchived", value="true")
    return Message(
        "shared-key-file-kept",
        f"{escape_controls(location)}: the key {key_id[:16]}... stays, because {format_hosts(users)} may use this "
        "very file",
        delete + ". To remove it for all, set state: absent on those hosts too. " + waive,
        place=location,
        key_id=key_id,
    )
