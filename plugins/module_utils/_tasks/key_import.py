# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Import a directory of PKCS#12 files: the host's half. It only reads them, and no password leaves the host.

- ``plan``: all files are divided into groups (import_plan.py).
- ``facts``, ``seal``, ``prove``, ``receipt``: the steps of key_archive.py, for the groups that the controller relays.

Each process decrypts, evaluates and seals its own groups, so no private key passes between processes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving import (
    import_files,
    import_plan,
    imported_keys,
    key_sealing,
    refused_signing_keys,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.import_files import Archive
from ansible_collections.keyops.lifecycle.plugins.module_utils._data import process_pool
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_import as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_archive import (
    FactsReply,
    ProveReply,
    RelayedKey,
    SealReply,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_archive
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import reading

#: Groups that one process takes at a time.
_AT_ONCE = 16

_ResultT = TypeVar("_ResultT")


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """See the module's docstring."""
    if task.step not in (protocol.PLAN.name, protocol.FACTS.name, protocol.SEAL.name, protocol.PROVE.name):
        return key_archive.store_receipts(task)
    archive = import_files.read_archive(task.params["path"], task.params["list"])
    if task.step == protocol.PLAN.name:
        return _plan(archive)
    batch = task.read_relay(protocol.FACTS)  # the relays of SEAL and PROVE extend it
    if archive.state != batch["state"]:
        raise StateError("the list or a listed file was changed during the import: run again")
    if task.step == protocol.FACTS.name:
        return _gather_facts(task, archive)
    if task.step == protocol.PROVE.name:
        return _prove(task, archive)
    return _seal(task, archive)


def _plan(archive: Archive) -> FlowResult[protocol.PlanReply, None]:
    groups, warnings = import_plan.make_groups(archive)
    relay = protocol.PlanReply(state=archive.state, groups=groups, unlisted=list(map(reading.show, archive.unlisted)))
    return FlowResult(False, [], relay=relay, warnings=[*archive.warnings, *warnings])


def _gather_facts(task: HostTask[protocol.Options], archive: Archive) -> FlowResult[FactsReply, protocol.FactsRow]:
    """A row for each key in each file, and for each file without a key."""
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])

    def examine(groups: list[protocol.FileGroup]) -> tuple[list[protocol.FactsRow], FactsReply, list[str]]:
        keys, without_keys, warnings = imported_keys.examine(archive, groups, state_dir)
        rows: list[protocol.FactsRow] = [
            *(_make_key_row(archive, imported_keys.prove(key)) for key in keys),
            *(_make_row(archive, file.line, file.problem) for file in without_keys),
        ]
        return rows, key_archive.describe_evidence([key.examined for key in keys]), warnings

    request = task.read_relay(protocol.FACTS)
    parts = list(_work(examine, request["groups"]))
    rows = sorted((row for part in parts for row in part[0]), key=lambda row: row["line"])
    relay: FactsReply = {
        "certificates": {key_id: texts for part in parts for key_id, texts in part[1]["certificates"].items()},
        "heads": sorted({head for part in parts for head in part[1]["heads"]}),
    }
    return FlowResult(False, rows, relay=relay, warnings=sorted({text for part in parts for text in part[2]}))


def _seal(task: HostTask[protocol.Options], archive: Archive) -> FlowResult[SealReply, None]:
    recovery_groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    state_dir = _receipts.choose_state_dir(task.params["state_dir"])
    request = task.read_relay(protocol.SEAL)
    challenges = request["challenges"]

    def seal(groups: list[protocol.FileGroup]) -> dict[str, RelayedKey]:
        keys = imported_keys.examine(archive, groups, state_dir)[0]
        sealed = {}
        for key in keys:
            key_id = key.key.facts.key_id
            if key_id not in challenges or key_id in sealed or key.line not in request["lines"]:
                continue
            if error := key.examined.refusal or key.problem:  # the evidence may have changed since the first step
                raise error
            loaded = key_file.check_fully(key.key)
            owned = (key.owner, recovery_groups)
            sealed[key_id] = key_sealing.seal_loaded(
                key.key, loaded, str(key.examined.usage), owned, challenges[key_id]
            )
        return sealed

    parts = _work(seal, request["groups"])
    sealed = {key_id: item for part in parts for key_id, item in part.items()}
    return FlowResult(False, [], relay=SealReply(sealed=sealed))


def _prove(task: HostTask[protocol.Options], archive: Archive) -> FlowResult[ProveReply, None]:
    request = task.read_relay(protocol.PROVE)
    key_ids = frozenset(request["key_ids"])
    lines = frozenset(request["lines"])

    def prove(groups: list[protocol.FileGroup]) -> dict[str, str]:
        proofs: dict[str, str] = {}
        for group in groups:
            for line in lines.intersection(group["lines"]):
                for key in import_files.read_file(archive, line).keys:
                    if key.facts.key_id in key_ids:
                        refused_signing_keys.add_proof(proofs, key.facts.key_id, partial(key_file.check_fully, key))
        return proofs

    proofs = {}
    for part in _work(prove, request["groups"]):
        proofs.update(part)
    return FlowResult(False, [], relay=ProveReply(proofs=proofs))


def _work(work: Callable[[list[protocol.FileGroup]], _ResultT], groups: list[protocol.FileGroup]) -> Iterator[_ResultT]:
    starts = range(0, len(groups), _AT_ONCE)
    return process_pool.work_in_order(
        lambda start: work(groups[start : start + _AT_ONCE]), starts, process_pool.count_processes()
    )


def _make_row(archive: Archive, line: int, problem: KeyopsError | None) -> protocol.FileRow:
    return {"line": line, "file": archive.show(line), "error": key_archive.describe_error(problem)}


def _make_key_row(archive: Archive, key: imported_keys.ImportedKey) -> protocol.KeyRow:
    return {
        **key_archive.make_row(key.examined),
        **_make_row(archive, key.line, key.problem),
        **imported_keys.describe_key(key),
        "owner": key.owner,
    }
