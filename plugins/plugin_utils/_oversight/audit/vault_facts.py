# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the vault for the audit, and find problems with its objects and its event log.

The vault is read page by page, so a large one needs little memory beyond its archive records.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Any

from ....module_utils._base.errors import VaultForbidden
from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.statements.codec import Head
from ....module_utils._pki.statements.event_statement import Event
from ..._custody.recoverability.assessment import ArchivedKey, Recoverability
from ..._custody.recoverability.survey import Survey, read_survey
from ..._custody.retention import layer_coverage, obsolete_archives
from ..._state.ledger import (
    current_revisions,
    exported_certificates,
    freeze_standing,
    logged_archives,
    records,
    replaced_keys,
    signing_register,
    standing,
    stored_shares,
)
from ..._state.log import event_log
from ..._state.log.event_check import LogReport
from ..._state.vault import paging
from ..._state.vault.contract import Vault
from ..host_survey.survey import ObservedReceipt
from ..status import activity
from . import finding_kinds, finding_steps, missing_records, past_recoveries, unproven_groups
from .fleet_facts import Finding, ObservedVault

#: The number of objects in one vault request.
_PATHS_PER_REQUEST = 5000
#: The number of keys whose post-quantum layer is checked at once.
_KEYS_PER_BATCH = 500
#: The action of the events that the audit writes.
ACTION = "audit"
#: The length of a SHA-256 digest in hexadecimal.
_DIGEST_LENGTH = 64


def read_vault(
    vault: Vault,
    receipts: Iterable[ObservedReceipt],
    expected_heads: Iterable[Head] = (),
    known_problems: Iterable[str] = (),
    signing_certificates: Iterable[bytes] = (),
    recovery_groups: Sequence[Mapping[str, Any]] = (),
    hosts: frozenset[str] = frozenset(),
) -> ObservedVault:
    """Read what the audit needs from the vault, and verify the vault's objects and its event log.

    That includes the archive records, the list of signing keys, and the keys whose recovery is blocked.

    Args:
        receipts: The hosts' receipts for archived keys. Each names an event that the log must still contain.
        expected_heads: The number and digest of further events that the log must contain.
        known_problems: The identifiers of event log problems that the operator has acknowledged.
        signing_certificates: The DER certificates of the keys that sign events.
        recovery_groups: The recovery groups in the current inventory.
        hosts: The host names in the current inventory.
    """
    heads = _list_receipt_heads(receipts)
    heads += expected_heads
    log = event_log.verify(vault, heads, list(signing_certificates))
    log_findings, alarms = _evaluate_log(log, set(known_problems))
    logged_ids = {key_id for event in log.events for key_id in logged_archives.list_key_ids(event)}

    survey = read_survey(vault, recovery_groups, hosts)
    keys = [assessment.key for assessment in survey.keys.values()]
    revisions_by_key = {key.key_id: key.revisions for key in keys if key.revisions}
    frozen = {key.key_id: _explain_freeze(key.freeze) for key in keys if key.freeze}
    incomplete = _list_incomplete_revisions(vault, keys)

    findings = list(_find_damaged_records(vault, survey, incomplete))
    findings += missing_records.find(vault, survey, logged_ids)
    findings += _find_orphans(vault, _collect_referenced_paths(keys))
    findings += _find_invalid_names(vault)
    findings += unproven_groups.find_unfinished_resharings(vault, revisions_by_key)
    registered, proven, created = _read_signing_register(vault, revisions_by_key)

    banned = standing.list_banned(vault)
    departed = standing.list_departed_keys(vault)
    replacements = replaced_keys.read_all(vault)
    findings += log_findings
    unlayered = _find_keys_without_post_quantum_layer(vault, revisions_by_key)

    return ObservedVault(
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
        events=tuple(filter(_is_needed, log.events)),
        unlayered=unlayered,
        banned=banned,
        departed=departed,
        replacements=replacements,
    )


def _is_needed(event: Event) -> bool:
    """Return whether the status or the table of recoveries needs an event."""
    return event.action in (*activity.ACTIONS, past_recoveries.REQUEST_ACTION) or exported_certificates.is_needed(event)


def _collect_referenced_paths(keys: Iterable[ArchivedKey]) -> set[str]:
    """Return the vault paths of all encrypted keys and secret shares that the archive records refer to."""
    referenced: set[str] = set()
    for key in keys:
        for revision in key.revisions:
            referenced.update(records.list_object_paths(revision))
    return referenced


def _find_keys_without_post_quantum_layer(
    vault: Vault, revisions_by_key: Mapping[str, Sequence[Record]]
) -> dict[str, str] | None:
    """Return, by key ID, a recovery group that can decrypt the archived key without a post-quantum key.

    If no share in the vault has post-quantum encryption, return None without reading further.
    """
    if not vault.list(paths.LAYERED_SHARES, limit=1):
        return None
    coverage = layer_coverage.Coverage(vault)

    unlayered: dict[str, str] = {}
    remaining = iter(revisions_by_key.items())
    while batch := dict(islice(remaining, _KEYS_PER_BATCH)):
        unlayered.update(coverage.find_unprotected_keys(batch))
    return unlayered


def _explain_freeze(freeze: freeze_standing.FrozenKey) -> str:
    """Return why a key's recovery is blocked, and name any revisions of its archive record that are unblocked.

    A key counts as blocked (frozen) until all revisions are unblocked, regardless of who wrote them.
    """
    if not freeze.lifted_for:
        return freeze.reason
    unfrozen = ", ".join(str(number) for number in sorted(freeze.lifted_for))
    return f"{freeze.reason} (unfrozen for revision {unfrozen} of its record only)"


def _list_incomplete_revisions(vault: Vault, keys: Iterable[ArchivedKey]) -> list[Record]:
    """Return the revisions of archive records whose encrypted key or secret shares are missing from the vault.

    If the vault is an escrow deposit (a copy for a third party), only the shares of its own recovery group are
    expected.
    """
    damaged_keys = [key for key in keys if key.missing]
    if not damaged_keys:
        return []

    deposited_group = records.find_deposited_group(vault)
    incomplete = []
    for key in damaged_keys:
        for revision in key.revisions:
            if records.list_object_paths(revision, deposited_group) & key.missing:
                incomplete.append(revision)
    return incomplete


def _find_damaged_records(vault: Vault, survey: Survey, incomplete: Sequence[Record]) -> Iterator[Finding]:
    """Yield audit findings for archive records that are invalid, misnamed or misnumbered, or ``incomplete``.

    An incomplete record lacks its encrypted key or secret shares. It is not reported if its shares are no longer
    needed, if the key was destroyed, or if an operator has recorded that nobody can recover the key. ``survey`` has the
    state of all archived keys.
    """
    still_needed = {}
    for revision in incomplete:
        assessment = survey.keys[revision.key_id]
        if not assessment.key.is_destroyed and not assessment.is_written_off:
            still_needed[assessment.key.key_id] = assessment.key.revisions

    # The shares of a superseded revision are no longer needed, and the agents may have decided to destroy them.
    superseded = current_revisions.find_superseded(vault, still_needed)
    for revision in incomplete:
        if revision.key_id in still_needed and revision.number not in superseded[revision.key_id]:
            yield _build_incomplete_finding(revision, survey.keys[revision.key_id])

    for kind, problems in (
        (finding_kinds.RECORD_UNSOUND, survey.invalid),
        (finding_kinds.VAULT_SHADOWED, survey.hidden),
    ):
        for problem in problems:
            key_id = problem.path.split("/")[1]
            yield _build_finding(kind, problem.path, problem.text, key_id)


def _build_incomplete_finding(record: Record, status: Recoverability) -> Finding:
    """Build the audit finding for an archive record whose encrypted key or secret shares are missing."""
    origin = f"{record.host}:{record.place}"
    remedy = Remedy()
    if _is_archived_again(record, status):
        remedy = finding_steps.build_remedy(
            "The key was archived again, and is recoverable. This record cannot be removed: once you know why its "
            "objects are missing, accept this finding.",
            finding_steps.ACCEPT,
        )
    elif status.is_recoverable and obsolete_archives.is_emptied(record, status.key.revisions, status.key.missing):
        remedy = finding_steps.build_remedy(
            "A later record has other shares, but the vault lacks the agents' statements for it, as after a merge that "
            "reported them as diverged. Once you have recovered the key as a test, accept this finding.",
            finding_steps.ACCEPT,
        )
    return Finding(
        finding_kinds.ARCHIVE_INCOMPLETE,
        location=paths.record(record.key_id, record.number),
        key_id=record.key_id,
        detail=f"its sealed key or some of its shares are missing or damaged; archived from {origin}",
        remedy=remedy,
    )


def _is_archived_again(record: Record, status: Recoverability) -> bool:
    """Return whether the current agents can recover a record's key from a complete revision with another sealed key."""
    if not status.is_recoverable:
        return False
    best = status.routes[0].revision
    return best.sealed_key != record.sealed_key and status.key.missing.isdisjoint(records.list_object_paths(best))


def _find_orphans(vault: Vault, referenced: set[str]) -> Iterator[Finding]:
    """Yield an audit finding for each encrypted key or secret share in the vault that no archive record refers to."""
    for prefix in (paths.SEALED_KEYS, paths.SHARES, paths.LAYERED_SHARES):
        unreferenced = []
        for path in paging.walk_paths(vault, prefix):
            if stored_shares.convert_to_plain_path(path) not in referenced:
                unreferenced.append(path)

        # Destroyed objects remain in listings, but are not orphans.
        for start in range(0, len(unreferenced), _PATHS_PER_REQUEST):
            existing = vault.exists(unreferenced[start : start + _PATHS_PER_REQUEST])
            for path in sorted(existing):
                yield _build_finding(finding_kinds.VAULT_ORPHAN, path, "no record refers to it")


def _find_invalid_names(vault: Vault) -> Iterator[Finding]:
    """Yield a finding for each vault object whose name the vault format does not allow."""
    detail = "this is not a valid name for a vault object; something else wrote it"
    for prefix in paths.PREFIXES:
        if prefix == "events":
            continue  # Verifying the event log detects these.
        try:
            for name in vault.list_invalid_names(f"{prefix}/"):
                escaped = name.encode("unicode_escape").decode("ascii")
                yield _build_finding(finding_kinds.VAULT_SHADOWED, escaped[:200], detail)
        except VaultForbidden:
            if f"{prefix}/" != paths.LOCATIONS:  # the only prefix that the auditor may not list
                raise


def _read_signing_register(
    vault: Vault, revisions_by_key: dict[str, tuple[Record, ...]]
) -> tuple[frozenset[str], frozenset[str], dict[str, str]]:
    """Read the vault's list of signing keys. ``revisions_by_key`` has the records of the archived keys.

    Returns:
        All registered key IDs; those that cover an archived key and have a valid proof of possession; and the
        creation time of each entry, by key ID.
    """
    covering_ids: set[str] = set()
    for key_id, revisions in revisions_by_key.items():
        covering_ids.update(signing_register.list_covering_ids(key_id, revisions[0].public_key))

    registered = set(signing_register.list_ids(vault))

    claimed_times = signing_register.read_claimed_times(vault, sorted(registered))
    created = {key_id: timestamp for key_id, timestamp in claimed_times.items() if timestamp}

    registered_and_archived = registered & covering_ids
    proven = signing_register.find_proven(vault, registered_and_archived)
    return frozenset(registered), proven, created


def _list_receipt_heads(receipts: Iterable[ObservedReceipt]) -> list[Head]:
    """Return the distinct log events (number and digest) that the hosts noted when they archived keys, in order."""
    distinct = {(receipt.log_number, receipt.log_digest) for receipt in receipts}
    heads = []
    for number, digest in sorted(distinct):
        if number > 0 and len(digest) == _DIGEST_LENGTH:
            heads.append(Head(number, digest))
    return heads


def _evaluate_log(report: LogReport, acknowledged: set[str]) -> tuple[list[Finding], frozenset[tuple[str, str]]]:
    """Convert the result of verifying the event log to findings, except for problems that the operator acknowledged.

    Returns:
        The findings, and the key ID and detail of each alarm that earlier audits wrote to the log.
    """
    findings = []
    for problem in report.problems:
        if problem.mark is not None and problem.mark in acknowledged:
            continue
        kind = finding_kinds.LOG_WENT_BACK if problem.kind == "cut_off" else finding_kinds.LOG_UNSOUND
        path = paths.event(problem.number) if problem.number else paths.EVENTS
        identifier = problem.mark or problem.text
        findings.append(Finding(kind, location=path, detail=problem.text, subject=f"{problem.kind} {identifier}"))

    alarms = set()
    for event in report.events:
        if event.action == ACTION and event.outcome == "alarm":
            for key_id, detail in event.keys:
                alarms.add((key_id, detail))
    return findings, frozenset(alarms)


def _build_finding(kind: finding_kinds.Kind, path: str, detail: str, key_id: str = "") -> Finding:
    """Build a finding about a path in the vault."""
    return Finding(kind, location=path, key_id=key_id, detail=detail)
