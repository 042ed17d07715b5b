# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reads the vault for the audit: records, register and freezes, and what is wrong with its objects and its log.

The vault is read page by page, so a large one takes little memory beyond its records.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    freezes,
    records,
    signing_register,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds, unproven_groups
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import Finding, ReceiptSeen, VaultSeen
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log.event_check import LogReport
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import layer_coverage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import activity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import ArchivedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: The number of objects in one vault request.
_NAMES = 5000
#: The number of keys whose post-quantum layer is checked at once.
_KEYS = 500
#: Action and outcome of the audit's own events.
ACTION = "audit"
#: The length of a SHA-256 digest in hexadecimal.
_DIGEST = 64


def read_vault(
    vault: Vault,
    receipts: Iterable[ReceiptSeen],
    expected_heads: Iterable[Head] = (),
    known_problems: Iterable[str] = (),
    signing_certificates: Iterable[bytes] = (),
    recovery_groups: Sequence[Mapping[str, Any]] = (),
    hosts: frozenset[str] = frozenset(),
) -> VaultSeen:
    """Everything that the audit needs from the vault.

    Args:
        receipts: of all hosts; each holds a head that the log had.
        expected_heads: further heads.
        known_problems: marks of problems with the log that are explained.
        signing_certificates: DER, of those who sign events.
        recovery_groups, hosts: as the inventory has them today.
    """
    survey = read_survey(vault, recovery_groups, hosts)
    keys = [assessment.key for assessment in survey.keys.values()]
    revisions_by_key = {key.key_id: key.revisions for key in keys if key.revisions}
    frozen = {key.key_id: _explain_freeze(key.freeze) for key in keys if key.freeze}
    incomplete = _list_incomplete(vault, keys)

    findings = list(_find_damage(vault, survey, incomplete))
    findings += _find_orphans(vault, _collect_referenced_paths(keys))
    findings += _find_strangers(vault)
    findings += unproven_groups.find_unproven(vault, revisions_by_key)
    registered, proven, created = _register(vault, revisions_by_key)

    heads = _list_heads(receipts)
    heads += expected_heads
    log = event_log.verify(vault, heads, list(signing_certificates))
    log_findings, alarms = _judge_log(log, set(known_problems))

    ban_paths = _list_notes(vault, paths.ban(""), findings)
    replacement_paths = _list_notes(vault, paths.REPLACED_KEYS, findings)
    findings += log_findings
    unlayered = _find_unlayered(vault, revisions_by_key)

    return VaultSeen(
        records=revisions_by_key,
        incomplete=frozenset((revision.key_id, revision.number) for revision in incomplete),
        registered=registered,
        proven=proven,
        created=created,
        frozen=frozen,
        findings=tuple(findings),
        alarms=alarms,
        head=(log.head.number, log.head.digest),
        survey=survey,
        events=tuple(event for event in log.events if event.action in activity.ACTIONS),
        unlayered=unlayered,
        banned=frozenset(path.rpartition("/")[2] for path in ban_paths),
        replacements=replacement_paths,
    )


def _collect_referenced_paths(keys: Iterable[ArchivedKey]) -> set[str]:
    """Return the vault paths of all sealed keys and shares that the archive records refer to."""
    referenced: set[str] = set()
    for key in keys:
        for revision in key.revisions:
            referenced.update(records.parts_of(revision))
    return referenced


def _list_notes(vault: Vault, prefix: str, findings: list[Finding]) -> frozenset[str]:
    try:
        return frozenset(paging.walk_paths(vault, prefix))
    except VaultForbidden:
        findings.append(_build_forbidden_finding(prefix))
        return frozenset()


def _build_forbidden_finding(prefix: str) -> Finding:
    """Build the finding for a vault prefix that the audit's credential may not list."""
    return _make_finding(finding_kinds.PLACE_NOT_AUDITED, prefix, "this credential may not list it; use the auditor's")


def _find_unlayered(vault: Vault, revisions_by_key: Mapping[str, Sequence[Record]]) -> dict[str, str] | None:
    """Of a vault in which a share has the post-quantum layer; others are not read for it."""
    try:
        if not vault.list("layered/", limit=1):
            return None
        coverage = layer_coverage.Coverage(vault)
    except VaultForbidden:
        return None  # A server whose policies come from an earlier release has no post-quantum layers.

    unlayered: dict[str, str] = {}
    remaining = iter(revisions_by_key.items())
    while batch := dict(islice(remaining, _KEYS)):
        unlayered.update(coverage.find_open(batch))
    return unlayered


def _explain_freeze(freeze: freezes.Frozen) -> str:
    """The reason. A key counts as frozen until all revisions of its record are lifted, whoever wrote them."""
    if not freeze.lifted_for:
        return freeze.reason
    unfrozen = ", ".join(str(number) for number in sorted(freeze.lifted_for))
    return f"{freeze.reason} (unfrozen for revision {unfrozen} of its record only)"


def _list_incomplete(vault: Vault, keys: Iterable[ArchivedKey]) -> list[Record]:
    """Revisions that lack their sealed key or a share. A deposit has the shares of one group only."""
    damaged_keys = [key for key in keys if key.missing]
    if not damaged_keys:
        return []

    deposited_group = records.find_deposited_group(vault)
    incomplete = []
    for key in damaged_keys:
        for revision in key.revisions:
            if records.parts_of(revision, deposited_group) & key.missing:
                incomplete.append(revision)
    return incomplete


def _find_damage(vault: Vault, survey: Survey, incomplete: Sequence[Record]) -> Iterator[Finding]:
    still_needed = {}
    for revision in incomplete:
        assessment = survey.keys[revision.key_id]
        if not assessment.key.is_destroyed and not assessment.is_written_off:
            still_needed[assessment.key.key_id] = assessment.key.revisions

    # The shares of a superseded revision are no longer needed, and the agents may have decided to destroy them.
    superseded = current_revisions.find_superseded(vault, still_needed)
    for revision in incomplete:
        if revision.key_id in still_needed and revision.number not in superseded[revision.key_id]:
            yield _make_incomplete(revision)

    for kind, problems in (
        (finding_kinds.RECORD_UNSOUND, survey.invalid),
        (finding_kinds.VAULT_SHADOWED, survey.hidden),
    ):
        for problem in problems:
            key_id = problem.path.split("/")[1]
            yield _make_finding(kind, problem.path, problem.text, key_id)


def _make_incomplete(record: Record) -> Finding:
    return _make_finding(
        finding_kinds.ARCHIVE_INCOMPLETE,
        paths.record(record.key_id, record.number),
        f"its sealed key or some of its shares are missing or damaged; archived from {record.host}:{record.place}",
        record.key_id,
    )


def _find_orphans(vault: Vault, referenced: set[str]) -> Iterator[Finding]:
    """Sealed keys and shares that no record names. Names of destroyed objects remain, and are no orphans."""
    for prefix in ("sealed/", "shares/", "layered/"):
        unreferenced = []
        try:
            for path in paging.walk_paths(vault, prefix):
                if stored_shares.name_plainly(path) not in referenced:
                    unreferenced.append(path)
        except VaultForbidden:
            yield _build_forbidden_finding(prefix)
            continue

        # Destroyed objects remain in listings, but are not orphans.
        for start in range(0, len(unreferenced), _NAMES):
            existing = vault.exists(unreferenced[start : start + _NAMES])
            for path in sorted(existing):
                yield _make_finding(finding_kinds.VAULT_ORPHAN, path, "no record refers to it")


def _find_strangers(vault: Vault) -> Iterator[Finding]:
    """Objects under names that the format does not have; those among the events are found with the log."""
    detail = "this is not a valid name for a vault object; something else wrote it"
    for prefix in paths.FOLDERS:
        if prefix == "events":
            continue  # Verifying the event log detects these.
        try:
            for name in vault.strangers(f"{prefix}/"):
                escaped = name.encode("unicode_escape").decode("ascii")
                yield _make_finding(finding_kinds.VAULT_SHADOWED, escaped[:200], detail)
        except VaultForbidden:
            continue


def _register(
    vault: Vault, revisions_by_key: dict[str, tuple[Record, ...]]
) -> tuple[frozenset[str], frozenset[str], dict[str, str]]:
    """The signing register: all its key IDs; those of archived keys with the key's own proof; when each was made."""
    registered = set()
    try:
        for path in paging.walk_paths(vault, "signing/"):
            if path.count("/") == 1:
                registered.add(path.split("/")[1])
    except VaultForbidden:
        registered = set(signing_register.find_registered(vault, revisions_by_key))

    created: dict[str, str] = {}
    key_ids = sorted(registered)
    for start in range(0, len(key_ids), _NAMES):
        entry_paths = [paths.signing_key(key_id) for key_id in key_ids[start : start + _NAMES]]
        for path, content in vault.read(entry_paths).items():
            timestamp = _read_created(content)
            if timestamp:
                created[path.split("/")[1]] = timestamp

    registered_and_archived = registered & set(revisions_by_key)
    proven = signing_register.find_proven(vault, registered_and_archived)
    return frozenset(registered), proven, created


def _read_created(content: bytes) -> str:
    try:
        entry = canonical.loads(content)
    except FormatError:
        return ""
    if not isinstance(entry, dict):
        return ""

    created = entry.get("created")
    if not isinstance(created, str):
        return ""
    return created


def _list_heads(receipts: Iterable[ReceiptSeen]) -> list[Head]:
    """Each head once. A receipt without a digest shows none."""
    distinct = {(receipt.log_number, receipt.log_digest) for receipt in receipts}
    heads = []
    for number, digest in sorted(distinct):
        if number > 0 and len(digest) == _DIGEST:
            heads.append(Head(number, digest))
    return heads


def _judge_log(report: LogReport, acknowledged: set[str]) -> tuple[list[Finding], frozenset[tuple[str, str]]]:
    findings = []
    for problem in report.problems:
        if problem.mark is not None and problem.mark in acknowledged:
            continue
        kind = finding_kinds.LOG_WENT_BACK if problem.kind == "cut_off" else finding_kinds.LOG_UNSOUND
        path = paths.event(problem.number) if problem.number else "events/"
        identifier = problem.mark or problem.text
        findings.append(Finding(kind, place=path, detail=problem.text, subject=f"{problem.kind} {identifier}"))

    alarms = set()
    for event in report.events:
        if event.action == ACTION and event.outcome == "alarm":
            for key_id, detail in event.keys:
                alarms.add((key_id, detail))
    return findings, frozenset(alarms)


def _make_finding(kind: finding_kinds.Kind, path: str, detail: str, key_id: str = "") -> Finding:
    return Finding(kind, place=path, key_id=key_id, detail=detail)
