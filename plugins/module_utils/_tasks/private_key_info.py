# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect private keys and the evidence of their usage, without changing anything. The files are in inspection/.

1. Search the given directories for private keys, certificates, CSRs and authorized_keys entries (host_search.py).
2. Have each store read the public facts of its keys (store.py). Errors are reported per key. With ``search``, the
   successors and predecessors of the named keys are included, and recognized (kept_keys.py).
3. Gather the usage evidence for all keys in one pass, and evaluate each key as archiving would (key_rows.py).
4. With ``search``, list the files that this collection keeps on purpose (kept_files.py), and the validity of the named
   keys' certificates.
5. With ``search.propose``, describe each key that was found as an item of ``keyops_keys`` (proposals.py).
6. With ``volumes``, read LUKS headers.

Results contain only public facts. An unreadable key does not fail the task, because finding such keys is its purpose.
A rejected PIN does, unless the task searches the host.
"""

from __future__ import annotations

import contextlib
from collections.abc import Sequence
from dataclasses import replace

from .._base import receipt_files
from .._base.errors import FileError, WrongPin
from .._base.fs import presence
from .._base.host_task import FlowResult, HostTask
from .._base.locations.batches import StoreContext
from .._base.model import Receipt
from .._lifecycle.inspection import host_search, key_listing, key_rows
from .._lifecycle.inspection.store import Inspection
from .._pki.usage import directory_certificates, evidence_gathering, ssh
from .._protocol import private_key_info as protocol
from .._stores.openers import inspection as openers


def run(task: HostTask[protocol.Options]) -> FlowResult[None, protocol.Row]:
    """Report the public data of the named keys and of all keys that a search finds, and what they are used for."""
    task, matches, unlisted = _expand_patterns(task)
    params = task.params
    state_dir = receipt_files.choose_state_dir(params["state_dir"])
    ssh_paths = ssh.SshPaths(extra=tuple(params["authorized_keys"]))

    search_options = params["search"]
    searched = host_search.run(search_options, ssh_paths, state_dir)  # 1
    host = _inspect_keys(task, searched, state_dir)  # 2
    if searched is None:
        _require_accepted_pins(host)

    subjects = key_rows.list_evidence_subjects(host, matches)  # 3
    findings = _gather_findings(searched, host)
    gathered = evidence_gathering.gather(subjects, state_dir, ssh_paths=ssh_paths, findings=findings)
    results = key_rows.build_rows(host, gathered)

    problems = [*unlisted, *host.problems]
    extra = host_search.build_return_values(searched)
    if matches:
        extra["_matches"] = list(matches)
    receipt_problems: Sequence[str] = ()
    if searched:
        problems += searched.findings.not_looked_at
        problems += host_search.explain_omitted_rows(searched)
        receipts, receipt_problems = receipt_files.read_all(state_dir)
        extra.update(_describe_records(searched, host, receipts, state_dir, problems))  # 4
        request = task.read_relay(protocol.INSPECT)
        if request and request["waiting"]:
            _add_deliveries(extra, searched, request["waiting"])
        if request and request["noted"]:
            extra["_noted"] = presence.check(request["noted"])
    if searched and search_options and search_options.get("propose"):
        extra["proposals"] = _build_proposals(searched, gathered, state_dir, problems)  # 5
    volume_options = params.get("volumes")
    if volume_options:
        extra["volumes"] = _inspect_volumes(volume_options, problems)  # 6

    problems += receipt_problems
    problems += gathered.not_looked_at
    extra["not_looked_at"] = list(dict.fromkeys(problems))
    return FlowResult(False, results, extra=extra)


def _expand_patterns(task: HostTask[protocol.Options]) -> tuple[HostTask[protocol.Options], dict[str, str], list[str]]:
    """Return the task with an item for each match in place of its patterns, their patterns by path, and errors."""
    patterns = [item for item in task.params["keys"] if item.get("match") is not None]
    if not patterns:
        return task, {}, []
    # Imported here, because few tasks have a pattern.
    from .._pki.keys import key_patterns

    items = [item for item in task.params["keys"] if item.get("match") is None]
    declared = {receipt_files.normalize_location(item["key"]) for item in items}
    matches: dict[str, str] = {}
    problems = []
    for item, pattern in zip(patterns, key_patterns.list_patterns(patterns)):
        try:
            listing = pattern.list_matches(declared)
        except FileError as error:
            problems.append(str(error))
            continue
        problems += map(str, listing.errors.values())
        items += [{**item, "key": path, "match": None} for path in listing.files]
        declared.update(listing.files)
        matches.update(dict.fromkeys(listing.files, pattern.encode()))
    return replace(task, params={**task.params, "keys": items}), matches, problems


def _inspect_keys(
    task: HostTask[protocol.Options], searched: host_search.SearchResult | None, state_dir: str
) -> Inspection:
    """Return the keys of all stores, and those that the search has found."""
    items = task.params["keys"]
    tokens = task.params.get("tokens") or []
    search = task.params["search"]
    near_keys = {item["key"] for item in search.get("near_keys") or ()} if search else set()
    by_kind = {}
    with contextlib.ExitStack() as stack:
        for kind, group in openers.group_items(items, tokens).items():
            store = openers.open_store(kind, StoreContext(group, state_dir, task.check_mode, stack), tokens, near_keys)
            by_kind[kind] = store.inspect_keys(group, with_kept_keys=searched is not None)
    return key_listing.combine(items, by_kind, searched.inventory.keys if searched else (), state_dir)


def _require_accepted_pins(host: Inspection) -> None:
    for key in (*host.others, *host.named):
        if isinstance(key.error, WrongPin):
            raise key.error


def _gather_findings(searched: host_search.SearchResult | None, host: Inspection) -> directory_certificates.Findings:
    """Combine the certificates from a search of the host's directories with those in the stores."""
    findings = searched.findings if searched else directory_certificates.Findings()
    certificates = (*findings.certificates, *host.certificates)
    return replace(findings, certificates=certificates, opened=frozenset(host.decrypted_digests))


def _describe_records(
    searched: host_search.SearchResult,
    host: Inspection,
    receipts: Sequence[Receipt],
    state_dir: str,
    problems: list[str],
) -> protocol.ReturnValues:
    """Return the receipts, the files that are kept on purpose, and the validity of the named keys' certificates."""
    # Imported here, because only a search needs them.
    from .._lifecycle.inspection import certificate_validity, kept_files

    key_ids = {key.facts.key_id for key in host.named + host.others if key.facts}
    return {
        "receipts": [_build_receipt_row(receipt) for receipt in receipts],
        "kept_files": kept_files.build_rows(searched.inventory, host.kept, key_ids, receipts, state_dir, problems),
        "installed_certificates": certificate_validity.build_rows(host.named, state_dir, problems),
    }


def _add_deliveries(extra: protocol.ReturnValues, searched: host_search.SearchResult, waiting: Sequence[str]) -> None:
    """Report which of people's files and pages are gone, and list the other files as kept on purpose."""
    # Imported here, because only a station needs it.
    from .._lifecycle.inspection import waiting_files

    extra["_taken"] = waiting_files.list_taken(waiting)
    extra["kept_files"] += waiting_files.build_rows(searched.inventory, waiting)


def _build_receipt_row(receipt: Receipt) -> protocol.ReceiptRow:
    """Return one entry of the module's return value ``receipts``: the host's receipt that a key was archived."""
    return protocol.ReceiptRow(
        key_id=receipt.key_id,
        usage=receipt.usage,
        sealed_key=receipt.sealed_key,
        log_number=receipt.log_number,
        log_digest=receipt.log_digest,
        removed=receipt.place == "",
    )


def _build_proposals(
    searched: host_search.SearchResult,
    gathered: evidence_gathering.GatheredEvidence,
    state_dir: str,
    problems: list[str],
) -> list[protocol.ProposalRow]:
    """Return a suggested entry of the inventory's list of keys (``keyops_keys``) for each key that a search has found.

    ``gathered`` has the certificates and other evidence of how the keys are used. Messages on what could not be
    examined are appended to ``problems``.
    """
    # Imported here, because audits do not need it.
    from .._stores import proposals

    evidence_by_key_id = {evidence.facts.key_id: evidence for evidence in gathered.evidence}
    return proposals.propose(searched.inventory, evidence_by_key_id, state_dir, problems)


def _inspect_volumes(options: protocol.VolumeOptions, problems: list[str]) -> protocol.Volumes:
    """Return the headers of the named devices and of those in crypttab."""
    # Imported here, because only audits and incidents need it.
    from .._pki.disks import crypttab

    listed = crypttab.list_headers(options["crypttab"], problems) if options["crypttab"] else []
    devices = dict.fromkeys(options["devices"] + listed)
    if not devices:
        return {"headers": [], "crypttab": []}

    from .._pki.disks import headers

    return {"headers": [headers.inspect(device) for device in devices], "crypttab": listed}
