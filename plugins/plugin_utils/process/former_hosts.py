# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Finds the keys that a host archived under another inventory name.

The user names the former host, or it is inferred from the key owner or the host's receipts. A host that is still in the
inventory is never inferred: its keys would be copied to a second machine, on the word of that machine.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import places, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import lost_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.suggestion import suggest

#: Keys whose records are read at once.
_KEYS = 500


def find_expected(task: ControllerTask, declared: Collection[str]) -> places.Expected:
    """What belongs on the host under its present and its former name.

    Raises:
        ObjectNotFound: the vault does not know ``former_host``.
        OptionError: several former hosts match the key owner.
    """
    own, former = places.find_expected(task.vault, task.host), task.params["former_host"]
    if not former:
        return own or (_find_by_owner(task, declared) if task.params["key_owner"] else {})
    earlier = places.find_expected(task.vault, former)
    if not earlier and former not in (known := _read_owners(task)):
        raise ObjectNotFound(f"former_host: the vault has no key archived from {former!r}{suggest(former, known)}")
    moved = set(own.values())
    return {**{place: key_id for place, key_id in earlier.items() if key_id not in moved}, **own}


def accept_receipted(task: ControllerTask, receipted: Mapping[str, str]) -> places.Expected:
    """What the receipts expect, except for keys of other hosts in the inventory."""
    archived = lost_keys.read_records(task, receipted.values())
    others = set(task.hosts) - {task.host}
    return {
        places.normalize(key): key_id
        for key, key_id in receipted.items()
        if others.isdisjoint(revision.host for revision in archived[key_id])
    }


def describe_unknown(task: ControllerTask) -> str | None:
    """A message if the vault has no record from the task's host, or None."""
    known = _read_owners(task)
    if task.host in known:
        return None
    owner, owners = task.params["key_owner"], {owner for names in known.values() for owner in names}
    mistyped = f" or for the owner {owner!r}{suggest(owner, owners)}" if owner not in {None, task.host, *owners} else ""
    nearest = suggest(task.host, known) or suggest(task.host.partition(".")[0], known)
    return (
        f"The vault has no key archived from {task.host!r}{nearest}{mistyped}. If the host was renamed, add "
        "-e keyops_former_host=NAME; otherwise check keyops_vault. For signing keys, run provision."
    )


def _find_by_owner(task: ControllerTask, declared: Collection[str]) -> places.Expected:
    owner, known = task.params["key_owner"], _read_owners(task)
    if task.host in known:
        return {}
    gone = [host for host, owners in known.items() if owner in owners and host not in task.hosts]
    expected = {host: places.find_expected(task.vault, host) for host in gone}
    matching = sorted(host for host in gone if any(places.normalize(key) in expected[host] for key in declared))
    if len(matching) > 1:
        raise OptionError(
            f"former_host: keys of {owner!r} were archived from several hosts ({', '.join(matching[:10])}); name the "
            f"one that {task.host} replaces, with -e keyops_former_host=NAME"
        )
    return expected[matching[0]] if matching else {}


def _read_owners(task: ControllerTask) -> dict[str, set[str]]:
    """By host name, the owners of the keys that it archived. Reads every record."""
    owners: dict[str, set[str]] = {}
    listed = records.list_objects(task.vault)
    while chunk := [key_id for key_id, dummy in islice(listed, _KEYS)]:
        for series in lost_keys.read_records(task, chunk).values():
            for revision in series:
                owners.setdefault(revision.host, set()).add(revision.key_owner)
    return owners
