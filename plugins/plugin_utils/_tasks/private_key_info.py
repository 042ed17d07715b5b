# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the controller side of private_key_info, which limits the number of rows that a host returns.

A host limits its own search, but a compromised host may not. The rows are therefore counted again here, before a play
stores them. Excess rows are omitted and reported, and the search is marked as incomplete, which the audit reports.

With ``spool``, the rows are written to a file on the controller instead of the result (_ansible/spool.py).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import islice

from ...module_utils._base import messages
from ...module_utils._base.messages import Message
from ...module_utils._pki.keys import key_patterns
from ...module_utils._pki.keys.key_patterns import KeyPattern
from ...module_utils._protocol import private_key_info as protocol
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.disk_keys import DiskItem
from .._ansible import spool
from .._ansible.controller_task import ControllerTask
from .._custody.disks import volume_reports
from .._oversight.host_survey import reading, search_scope
from .._state.ledger import people, slot_notes, undeclared_keys
from .._state.vault.contract import Vault

#: The maximum number of rows of each kind without a search. It equals the default of search.max_results.
_DEFAULT_MAX_ROWS = 5000
#: The search does not limit receipts, which a host keeps forever.
_RECEIPTS_PER_ROW = 4
#: Each certificate, CSR and authorized_keys entry can contribute a public key.
_PUBLIC_KEYS_PER_ROW = 3
#: A certificate is kept by its rotation, as a backup, and by its CA; its CSR twice, and its key once.
_KEPT_FILES_PER_ROW = 6
_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task, disks: Sequence[DiskItem] = ()) -> TaskResult:
    """Inspect the private keys on the host, and return the result with each list truncated to its allowed length.

    ``disks`` has the items of the variable that ``volumes.declared_as`` names.
    """
    search = task.params.get("search")
    if search:
        search = search_scope.resolve(search)
    volume_options = task.params.get("volumes")
    if volume_options:
        result = _inspect_with_volumes(task, search, volume_options, disks)
    else:
        result = dict(task.call(protocol.INSPECT, None, spool=None, search=search).raw)
        result.pop("volumes", None)
    result.pop(reading.UNREADABLE_LISTS, None)  # only the controller may set it
    if search and (unreadable := task.explain_unreadable_lists()):
        result[reading.UNREADABLE_LISTS] = str(unreadable)
        messages.report(Message("unreadable-key-lists", unreadable.cause, unreadable.remedy))
    limits = dict(_iterate_row_limits(task.params))

    omissions = []
    for name, limit in limits.items():
        rows = result.get(name)
        if not isinstance(rows, (list, dict)) or len(rows) <= limit:
            continue
        if isinstance(rows, dict):
            result[name] = dict(islice(rows.items(), limit))
        else:
            result[name] = rows[:limit]
        omissions.append(f"{len(rows) - limit} more rows of {name} were omitted because of search.max_results")

    if omissions:
        _mark_incomplete(result, omissions)
    if task.params.get("spool"):
        return spool.store(result, [*limits, "volumes"])
    return result


def _inspect_with_volumes(
    task: _Task,
    search: protocol.SearchOptions | None,
    options: protocol.VolumeOptions,
    disks: Sequence[DiskItem],
) -> TaskResult:
    """Have the host read the headers of its declared and recorded volumes too, and add what the audit compares."""
    notes = slot_notes.read(task.vault, [task.host])[task.host] if task.vault else []
    devices = options["devices"] + volume_reports.list_devices(disks, notes)
    waiting = _list_waiting(task) if task.params.get("_people") else []
    noted = _list_undeclared_files(task) if search else []
    request = protocol.InspectRequest(waiting=waiting, noted=noted) if waiting or noted else None
    reply = task.call(protocol.INSPECT, request, spool=None, search=search, volumes={**options, "devices": devices})
    result = dict(reply.raw)
    reported = result.get("volumes")
    volumes = dict(reported) if isinstance(reported, Mapping) else {}
    volumes["declared"] = [{"device": item["device"], "retired": item["retired"]} for item in disks]
    volumes["notes_digest"] = volume_reports.hash_notes(notes)
    return {**result, "volumes": volumes}


def _list_waiting(task: _Task) -> list[str]:
    """Return the paths of the files and pages that the vault lists as waiting on this host."""
    if task.vault is None:
        return []
    deliveries, _damaged = people.list_open_deliveries(task.vault, [task.host])
    paths: list[str] = []
    for _person, delivery in deliveries:
        paths += delivery.waiting
    return paths


def _list_undeclared_files(task: _Task) -> list[str]:
    """Return the paths of the keys that the vault places on this host, and that the task does not name."""
    if task.vault is None:
        return []
    named = [KeyPattern.of_item(item) or item["key"] for item in task.params.get("keys") or ()]
    return [key.file for key in undeclared_keys.read(task.vault, task.host, named) if key.file]


def _mark_incomplete(result: TaskResult, omissions: list[str]) -> None:
    """Add messages about omitted list entries to a host's untrusted result, and mark its key search as incomplete."""
    host_messages = result.get("not_looked_at")
    if not isinstance(host_messages, list):
        host_messages = []
    result["not_looked_at"] = omissions + host_messages

    statistics = result.get("searched")
    if not isinstance(statistics, Mapping):
        statistics = {}
    result["searched"] = {**statistics, "complete": False}


def _iterate_row_limits(params: protocol.Options) -> Iterator[tuple[str, int]]:
    """Yield the name of each list or dictionary that the module returns, with its maximum number of entries."""
    search = params.get("search")
    max_results = search.get("max_results") if search else None
    limit = max(max_results or _DEFAULT_MAX_ROWS, 1)

    # The keys that the search finds, those on each token, and those that are named.
    token_count = len(params.get("tokens") or ())
    items = params.get("keys") or ()
    named_key_count = len(items) + key_patterns.MAX_MATCHES * len(key_patterns.list_patterns(items))
    yield "results", limit * (1 + token_count) + named_key_count

    for name in ("certificates", "certificate_requests", "authorized_keys", "not_looked_at", "proposals"):
        yield name, limit
    yield "receipts", limit * _RECEIPTS_PER_ROW
    yield "kept_files", limit * _KEPT_FILES_PER_ROW
    yield "installed_certificates", named_key_count
    yield "_matches", named_key_count
    yield "_taken", limit * _KEPT_FILES_PER_ROW
    yield "_noted", limit * _RECEIPTS_PER_ROW
    yield "_real_paths", len(search.get("_files") or ()) if search else 0
    yield "public_keys", limit * _PUBLIC_KEYS_PER_ROW
