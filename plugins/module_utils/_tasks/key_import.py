# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of key_import. It only reads the PKCS#12 files, and no password leaves the host.

- ``plan``: Divide all files into groups (import_plan.py).
- ``facts``, ``seal``, ``prove``, ``receipt``: The steps of key_archive.py, for the groups that the controller sends.

Each process decrypts, evaluates and seals its own groups, so no private key passes between processes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TypeVar

from .._base import messages, process_pool, receipt_files
from .._base.errors import KeyopsError, StateError
from .._base.formats import times
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.messages import Message
from .._custody.sealing.groups import parse_groups
from .._lifecycle.archiving import (
    import_files,
    import_plan,
    imported_keys,
    key_sealing,
    new_receipts,
    refused_signing_keys,
)
from .._lifecycle.archiving.import_files import ImportSource
from .._pki.keys import file as key_file
from .._pki.usage import untrusted_files, vouched_certificates
from .._protocol import key_import as protocol
from .._protocol.key_archive import FactsReply, ProveReply, RelayedKey, SealReply
from . import key_archive

#: The number of file groups that one process takes at a time.
_AT_ONCE = 16

_ResultT = TypeVar("_ResultT")


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Run the step that the controller requests to archive the keys in a directory of PKCS#12 files.

    The steps group the files, examine their keys, encrypt them, prove possession of signing keys, and save the archive
    receipts.
    """
    if task.step not in (protocol.PLAN.name, protocol.FACTS.name, protocol.SEAL.name, protocol.PROVE.name):
        return new_receipts.store_receipts(task)

    source = import_files.read_source(task.params["path"], task.params["list"], task.params["encoding"])
    if task.step == protocol.PLAN.name:
        return _plan_file_groups(source, _read_vouched(task))

    batch = task.read_relay(protocol.FACTS)  # the relays of SEAL and PROVE extend it
    if source.state != batch["state"]:
        raise StateError("the list or a listed file was changed during the import: run again")
    if task.step == protocol.FACTS.name:
        return _gather_facts(task, source)
    if task.step == protocol.PROVE.name:
        return _prove_possession(task, source)
    return _seal_keys(task, source)


def _read_vouched(task: HostTask[protocol.Options]) -> frozenset[str]:
    return vouched_certificates.parse(task.params["vouched_certificates"])


def _plan_file_groups(source: ImportSource, vouched: frozenset[str]) -> FlowResult[protocol.PlanReply, None]:
    """Group the PKCS#12 files to import so that files with the same key are together, and report the groups.

    The report also names the files in the directory that the user's import list omits, and the listed files that do
    not open.
    """
    plan = import_plan.build(source, vouched)
    unlisted = [untrusted_files.format_path(name) for name in source.unlisted]
    unopened = [_build_file_row(source, line, problem) for line, problem in plan.problems.items()]
    relay = protocol.PlanReply(state=source.state, groups=plan.groups, unlisted=unlisted, unopened=unopened)
    messages.report(*source.advice, *plan.unexamined)
    return FlowResult(False, [], relay=relay)


def _gather_facts(task: HostTask[protocol.Options], source: ImportSource) -> FlowResult[FactsReply, protocol.FactsRow]:
    """Examine a batch of PKCS#12 files to import, and report each key in each file, and each file without a key."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    request = task.read_relay(protocol.FACTS)

    rows: list[protocol.FactsRow] = []
    certificates: dict[str, list[str]] = {}
    ca_certificates: set[str] = set()
    heads: set[tuple[int, str]] = set()
    unexamined: dict[Message, None] = {}  # an ordered set
    examine_chunk = partial(_examine_groups, source, state_dir, _read_vouched(task))
    for chunk_rows, evidence, chunk_unexamined in _process_in_parallel(examine_chunk, request["groups"]):
        rows.extend(chunk_rows)
        certificates.update(evidence["certificates"])
        ca_certificates.update(evidence.get("ca_certificates", ()))
        heads.update(evidence["heads"])
        unexamined.update(dict.fromkeys(chunk_unexamined))

    rows.sort(key=lambda row: row["line"])
    relay: FactsReply = {
        "certificates": certificates,
        "ca_certificates": sorted(ca_certificates),
        "heads": sorted(heads),
    }
    messages.report(*unexamined)
    return FlowResult(False, rows, relay=relay)


def _examine_groups(
    source: ImportSource, state_dir: str, vouched: frozenset[str], groups: list[protocol.FileGroup]
) -> tuple[list[protocol.FactsRow], FactsReply, list[Message]]:
    """Evaluate whether the keys in PKCS#12 files may be archived. Each of ``groups`` has files that share a key.

    Returns:
        A description of each key and of each file without a key; the keys' certificates and chains, with the number and
        digest of each log event that recorded an earlier archiving; and the evidence that was not examined.
    """
    keys, files_without_keys, unexamined = imported_keys.examine_groups(source, groups, state_dir, vouched)
    rows: list[protocol.FactsRow] = []
    for key in keys:
        rows.append(_build_key_row(source, imported_keys.validate_private_key(key)))
    for file in files_without_keys:
        rows.append(_build_file_row(source, file.line, file.problem))

    evidence = key_archive.describe_evidence([key.examined for key in keys])
    return rows, evidence, unexamined


def _seal_keys(task: HostTask[protocol.Options], source: ImportSource) -> FlowResult[SealReply, None]:
    """Encrypt the requested keys from PKCS#12 files for the key archive, after checking again that this is allowed.

    Only a quorum of recovery agents can decrypt them. The reply also proves to the controller that the host has each
    private key.
    """
    recovery_groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    request = task.read_relay(protocol.SEAL)
    challenges = request["challenges"]
    vouched = _read_vouched(task)

    def seal_chunk(groups: list[protocol.FileGroup]) -> dict[str, RelayedKey]:
        keys, _files_without_keys, _unexamined = imported_keys.examine_groups(source, groups, state_dir, vouched)
        sealed = {}
        for key in keys:
            key_id = key.key.facts.key_id
            if key_id not in challenges or key_id in sealed or key.line not in request["lines"]:
                continue
            error = key.examined.refusal or key.problem
            if error:  # the evidence may have changed since the first step
                raise error

            private_key = key_file.validate_and_load(key.key)
            sealed[key_id] = key_sealing.seal_loaded_key(
                key.key, private_key, str(key.examined.usage), key.owner, recovery_groups, challenges[key_id]
            )
        return sealed

    sealed_keys = {}
    for chunk_keys in _process_in_parallel(seal_chunk, request["groups"]):
        sealed_keys.update(chunk_keys)
    return FlowResult(False, [], relay=SealReply(sealed=sealed_keys))


def _prove_possession(task: HostTask[protocol.Options], source: ImportSource) -> FlowResult[ProveReply, None]:
    """Sign a proof of possession with each requested key from the PKCS#12 files, to register it as a signing key."""
    request = task.read_relay(protocol.PROVE)
    key_ids = frozenset(request["key_ids"])
    lines = frozenset(request["lines"])

    def prove_chunk(groups: list[protocol.FileGroup]) -> dict[str, str]:
        proofs: dict[str, str] = {}
        for group in groups:
            for line in lines.intersection(group["lines"]):
                for key in import_files.read_file(source, line).keys:
                    if key.facts.key_id in key_ids:
                        refused_signing_keys.add_proof(
                            proofs, key.facts.key_id, partial(key_file.validate_and_load, key)
                        )
        return proofs

    proofs = {}
    for chunk_proofs in _process_in_parallel(prove_chunk, request["groups"]):
        proofs.update(chunk_proofs)
    return FlowResult(False, [], relay=ProveReply(proofs=proofs))


def _process_in_parallel(
    process_chunk: Callable[[list[protocol.FileGroup]], _ResultT], groups: list[protocol.FileGroup]
) -> Iterator[_ResultT]:
    """Apply a function to batches of ``groups`` (groups of PKCS#12 files) on all cores; return its results in order."""

    def process_chunk_at(start: int) -> _ResultT:
        return process_chunk(groups[start : start + _AT_ONCE])

    starts = range(0, len(groups), _AT_ONCE)
    return process_pool.map_in_order(process_chunk_at, starts, process_pool.count_processes())


def _build_file_row(source: ImportSource, line: int, problem: KeyopsError | None) -> protocol.FileRow:
    """Return a PKCS#12 file's line number in the user's CSV list of files to import, its name, and any error."""
    return {"line": line, "file": source.format_file_name(line), "error": key_archive.describe_error(problem)}


def _build_key_row(source: ImportSource, key: imported_keys.ImportedKey) -> protocol.KeyRow:
    """Describe a key to import for the controller: its ID, usage, PKCS#12 file, certificates and owner."""
    key_facts = key_archive.build_facts_row(key.examined)
    file_facts = _build_file_row(source, key.line, key.problem)
    certificate_facts = imported_keys.describe_key(key)
    return {**key_facts, **file_facts, **certificate_facts, "owner": key.owner}
