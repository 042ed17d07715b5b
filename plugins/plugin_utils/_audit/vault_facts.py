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

_NAMES = 5000
_KEYS = 500
#: Action and outcome of the audit's own events.
ACTION = "audit"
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
    keys = [found.key for found in survey.keys.values()]
    sound = {key.key_id: key.revisions for key in keys if key.revisions}
    frozen = {key.key_id: _explain_freeze(key.freeze) for key in keys if key.freeze}
    incomplete = _list_incomplete(vault, keys)
    findings = list(_find_damage(vault, survey, incomplete))
    findings += _find_orphans(
        vault, {path for key in keys for item in key.revisions for path in records.parts_of(item)}
    )
    findings += _find_strangers(vault)
    findings += unproven_groups.find_unproven(vault, sound)
    registered, proven, created = _register(vault, sound)
    log = event_log.verify(vault, [*_list_heads(receipts), *expected_heads], list(signing_certificates))
    log_findings, alarms = _judge_log(log, set(known_problems))
    banned, replacements = (_list_notes(vault, prefix, findings) for prefix in (paths.ban(""), paths.REPLACED_KEYS))
    return VaultSeen(
        *(sound, frozenset((item.key_id, item.number) for item in incomplete), registered, proven, created, frozen),
        *((*findings, *log_findings), alarms, (log.head.number, log.head.digest)),
        survey=survey,
        events=tuple(event for event in log.events if event.action in activity.ACTIONS),
        unlayered=_find_unlayered(vault, sound),
        banned=frozenset(path.rpartition("/")[2] for path in banned),
        replacements=replacements,
    )


def _list_notes(vault: Vault, prefix: str, findings: list[Finding]) -> frozenset[str]:
    try:
        return frozenset(paging.walk_paths(vault, prefix))
    except VaultForbidden:
        findings.append(
            _make_finding(finding_kinds.PLACE_NOT_AUDITED, prefix, "this credential may not list it; use the auditor's")
        )
        return frozenset()


def _find_unlayered(vault: Vault, sound: Mapping[str, Sequence[Record]]) -> dict[str, str] | None:
    """Of a vault in which a share has the post-quantum layer; others are not read for it."""
    try:
        if not vault.list("layered/", limit=1):
            return None
        coverage = layer_coverage.Coverage(vault)
    except VaultForbidden:
        return None  # a server whose policies are of an earlier release has no layers
    unlayered: dict[str, str] = {}
    keys = iter(sound.items())
    while chunk := dict(islice(keys, _KEYS)):
        unlayered.update(coverage.find_open(chunk))
    return unlayered


def _explain_freeze(freeze: freezes.Frozen) -> str:
    """The reason. A key counts as frozen until all revisions of its record are lifted, whoever wrote them."""
    lifted = ", ".join(map(str, sorted(freeze.lifted_for)))
    return f"{freeze.reason} (unfrozen for revision {lifted} of its record only)" if lifted else freeze.reason


def _list_incomplete(vault: Vault, keys: Iterable[ArchivedKey]) -> list[Record]:
    """Revisions that lack their sealed key or a share. A deposit has the shares of one group only."""
    broken = [key for key in keys if key.missing]
    group = records.find_deposited_group(vault) if broken else None
    return [item for key in broken for item in key.revisions if records.parts_of(item, group) & key.missing]


def _find_damage(vault: Vault, survey: Survey, incomplete: Sequence[Record]) -> Iterator[Finding]:
    damaged = (survey.keys[item.key_id] for item in incomplete)
    kept = {
        each.key.key_id: each.key.revisions for each in damaged if not (each.key.is_destroyed or each.is_written_off)
    }
    # Of a superseded revision nobody needs the old shares any more, and the agents may have decided to destroy them.
    superseded = current_revisions.find_superseded(vault, kept)
    for item in incomplete:
        if item.key_id in kept and item.number not in superseded[item.key_id]:
            yield _make_incomplete(item)
    for kind, problems in (
        (finding_kinds.RECORD_UNSOUND, survey.invalid),
        (finding_kinds.VAULT_SHADOWED, survey.hidden),
    ):
        for problem in problems:
            yield _make_finding(kind, problem.path, problem.text, problem.path.split("/")[1])


def _make_incomplete(record: Record) -> Finding:
    return _make_finding(
        finding_kinds.ARCHIVE_INCOMPLETE,
        paths.record(record.key_id, record.number),
        f"its sealed key or some of its shares are missing or damaged; archived from {record.host}:{record.place}",
        record.key_id,
    )


def _find_orphans(vault: Vault, parts: set[str]) -> Iterator[Finding]:
    """Sealed keys and shares that no record names. Names of destroyed objects remain, and are no orphans."""
    for prefix in ("sealed/", "shares/", "layered/"):
        try:
            loose = [path for path in paging.walk_paths(vault, prefix) if stored_shares.name_plainly(path) not in parts]
        except VaultForbidden:
            yield _make_finding(
                finding_kinds.PLACE_NOT_AUDITED, prefix, "this credential may not list it; use the auditor's"
            )
            continue
        for start in range(0, len(loose), _NAMES):
            existing = vault.exists(loose[start : start + _NAMES])
            for path in sorted(existing):
                yield _make_finding(finding_kinds.VAULT_ORPHAN, path, "no record refers to it")


def _find_strangers(vault: Vault) -> Iterator[Finding]:
    """Objects under names that the format does not have; those among the events are found with the log."""
    for folder in paths.FOLDERS:
        if folder == "events":
            continue
        try:
            for name in vault.strangers(f"{folder}/"):
                shown = name.encode("unicode_escape").decode("ascii")[:200]
                yield _make_finding(
                    finding_kinds.VAULT_SHADOWED,
                    shown,
                    "this is not a valid name for a vault object; something else wrote it",
                )
        except VaultForbidden:
            continue


def _register(
    vault: Vault, sound: dict[str, tuple[Record, ...]]
) -> tuple[frozenset[str], frozenset[str], dict[str, str]]:
    """The signing register: all its key IDs; those of archived keys with the key's own proof; when each was made."""
    try:
        registered = {path.split("/")[1] for path in paging.walk_paths(vault, "signing/") if path.count("/") == 1}
    except VaultForbidden:
        registered = set(signing_register.find_registered(vault, sound))
    both = registered & set(sound)
    created: dict[str, str] = {}
    names = sorted(registered)
    for start in range(0, len(names), _NAMES):
        for path, content in vault.read(paths.signing_key(name) for name in names[start : start + _NAMES]).items():
            created[path.split("/")[1]] = _read_created(content)
    return frozenset(registered), signing_register.find_proven(vault, both), {k: v for k, v in created.items() if v}


def _read_created(content: bytes) -> str:
    try:
        value = canonical.loads(content)
    except FormatError:
        return ""
    created = value.get("created") if isinstance(value, dict) else None
    return created if isinstance(created, str) else ""


def _list_heads(receipts: Iterable[ReceiptSeen]) -> list[Head]:
    """Each head once. A receipt without a digest shows none."""
    heads = {(receipt.log_number, receipt.log_digest) for receipt in receipts}
    return [Head(number, digest) for number, digest in sorted(heads) if number > 0 and len(digest) == _DIGEST]


def _judge_log(report: LogReport, known: set[str]) -> tuple[list[Finding], frozenset[tuple[str, str]]]:
    findings = []
    for problem in report.problems:
        kind = finding_kinds.LOG_WENT_BACK if problem.kind == "cut_off" else finding_kinds.LOG_UNSOUND
        if problem.mark is None or problem.mark not in known:
            subject = problem.mark or problem.text
            place = paths.event(problem.number) if problem.number else "events/"
            findings.append(Finding(kind, place=place, detail=problem.text, subject=f"{problem.kind} {subject}"))
    alarms = {
        (key_id, detail)
        for event in report.events
        if (event.action, event.outcome) == (ACTION, "alarm")
        for key_id, detail in event.keys
    }
    return findings, frozenset(alarms)


def _make_finding(kind: finding_kinds.Kind, place: str, detail: str, key_id: str = "") -> Finding:
    return Finding(kind, place=place, key_id=key_id, detail=detail)
