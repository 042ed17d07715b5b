# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Lost keys: archived from a place of this host, and missing there.

Either the vault (places.py) or a receipt on the host is enough to know that.

No module makes another key in the place of a lost one unasked. The work on the other keys is done; then the task fails
with ``KeyLost``, and names each lost key and the command that asks for it.
"""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, KeyLost, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_digest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import places, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import (
    ControllerTask,
    HostFailed,
    HostReply,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import host_claims, task_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.request_command import request_command


@dataclass(frozen=True)
class Belonging:
    """What belongs on the task's host, by the vault.

    Attributes:
        expected: as places.py has it.
        named: of the task's key references, those where an archived key belongs, with its key ID.
    """

    expected: Mapping[str, str] = field(repr=False)
    named: Mapping[str, str]

    def including(self, receipted: Mapping[str, str]) -> Belonging:
        """With the keys that only the host's receipts expect."""
        return Belonging(self.expected, {**receipted, **self.named})


def read_receipted(reply: HostReply) -> dict[str, str]:
    """By key reference, the key IDs that the host's receipts expect."""
    receipted = _read_texts(reply, "receipted")
    with host_claims.checked_form("its receipts"):
        return {key: check_digest(key_id) for key, key_id in receipted.items()}


def locate(task: ControllerTask, reply: HostReply) -> dict[str, str]:
    """The same for version 1 receipts, which name no location: the vault has it, under the archiving host's name.

    If this vault lacks the key, any missing key of the same usage may be the lost one.
    """
    usages = _read_texts(reply, "unlocated")
    with host_claims.checked_form("its receipts"):
        key_ids = [check_digest(key_id) for key_id in usages]
    archived = read_records(task, key_ids)
    others = {series[-1].host for series in archived.values() if series} - {task.host}
    located = {
        place: key_id
        for host in sorted(others)
        for place, key_id in places.find_expected(task.vault, host).items()
        if key_id in usages
    }
    unknown = {usages[key_id]: key_id for key_id, series in archived.items() if not series}
    return {
        item["key"]: key_id
        for item in task.params["keys"]
        if (key_id := located.get(places.normalize(item["key"])) or unknown.get(item["usage"]))
    }


def read_records(task: ControllerTask, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    """The valid revisions of each key; none without a vault."""
    if task.vault is None:
        return {key_id: [] for key_id in key_ids}
    walked = records.walk(task.vault, set(key_ids))
    return {key_id: [each for each in series if isinstance(each, Record)] for key_id, series in walked.items()}


def _read_texts(reply: HostReply, name: str) -> dict[str, str]:
    value = reply.relay.get(name, {}) if isinstance(reply.relay, dict) else {}
    with host_claims.checked_form("its receipts"):
        if not isinstance(value, dict) or not all(isinstance(text, str) for text in value.values()):
            raise FormatError(f"{name} is not a mapping of strings")
    return value


def find_belonging(task: ControllerTask, keys: Iterable[str]) -> Belonging:
    """What belongs at these places of the task's host."""
    expected = places.find_expected(task.vault, task.host) if task.expected is None else task.expected
    belongs = {key: expected.get(places.normalize(key), "") for key in keys}
    return Belonging(expected, {key: key_id for key, key_id in belongs.items() if key_id})


def note(task: ControllerTask, keys: Mapping[str, str], known: Belonging) -> list[str]:
    """Note what belongs where from now on; returns warnings."""
    try:
        places.note(task.vault, task.host, keys, known.expected)
    except VaultForbidden:
        return [
            "this credential may not note in the vault where keys belong, so finding lost keys takes longer: run the "
            "playbook keyops.lifecycle.vault again, which gives it the right"
        ]
    return []


def require_none(task: ControllerTask, action: str, result: dict, known: Belonging) -> None:
    """Fail the task when a key of its result is lost; the others are done by now, and the result has all of them.

    Args:
        action: of the event that says so.

    Raises:
        HostFailed: with the error class ``KeyLost``.
    """
    if not known.named:
        return
    rows = [
        row for row in result["results"] if "lost" in (row.get("action"), row["state"]) and row["key"] in known.named
    ]
    lost = {row["key"]: known.named[row["key"]] for row in rows}
    if lost:
        recorded = task_events.refusals_recorded(task, action, sorted(set(lost.values())))
        with contextlib.nullcontext() if task.vault is None else recorded:
            failed = {"failed": True, "msg": write_message(task, lost), "error_class": KeyLost.__name__}
            raise HostFailed({**result, **failed, "lost_keys": lost})


def write_message(task: ControllerTask, lost: Mapping[str, str]) -> str:
    """What happened to these keys, and the command that asks for them.

    Args:
        lost: key reference to key ID.
    """
    known = read_records(task, lost.values())
    shown = []
    for key, key_id in lost.items():
        archived = f", archived {known[key_id][0].created[:10]}" if known[key_id] else ""
        shown.append(f"{key} (key {key_id[:16]}...{archived})")
    is_single = len(shown) == 1
    number, place = ("A key is lost", "its place") if is_single else (f"{len(shown)} keys are lost", "their places")
    return (
        f"{number}, and nothing was made in {place}: {'; '.join(shown)}. The other keys are done. lost: replace "
        "makes a new key there, and what was encrypted to the lost one stays closed. "
        + _write_remedy(task, lost, known)
    )


def _write_remedy(task: ControllerTask, lost: Iterable[str], known: Mapping[str, list[Record]]) -> str:
    command = request_command(task.inventory, task.host, lost)
    if not all(known.values()):
        cause = "no vault is configured" if task.vault is None else "this vault has no record of the key"
        return (
            f"The host has an archive receipt, but {cause}. Set keyops_vault to the vault that archived it, then "
            f"request it with: {command}"
        )
    former = [series[-1].host for series in known.values() if all(each.host != task.host for each in series)]
    if former:
        return (
            f"It was archived from the host {former[0]!r}. Only if that is a former name of {task.host}, request it "
            f"with: {command} -e {shlex.quote(f'keyops_former_host={former[0]}')}"
        )
    return f"To get it back, ask for it with: {command}"
