# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A merge loses nothing in silence, and brings back nothing that was destroyed or retired."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass

from simulation import vault_facts
from simulation.checks.transition import Transition, require
from simulation.vault_facts import RECOVERABILITY, STANDING, Fact, Subject
from simulation.vault_reader import VaultContents

_SECRETS = ("sealed/", "shares/", "layered/")


@dataclass(frozen=True)
class Difference:
    """Something that the merged vault lacks.

    Attributes:
        is_own: Whether the vault had it before the merge. Otherwise only the copy has changed it, and an unfinished
            merge may have stopped at any of the copy's notes.
    """

    subject: Subject
    detail: str
    is_own: bool


def check_differences_are_named(step: Transition) -> Iterator[str]:
    """Require the holders, standing and recoverability of both vaults, except what a finished merge has named.

    What the vault itself had must also survive a merge that fails or is killed.
    """
    rollback = step.find_merged_rollback()
    if rollback is None:
        return
    differences = list_differences(step, rollback.newer)
    for difference in differences:
        topic = difference.subject.topic
        detail = f"{difference.subject}: {difference.detail}"
        require(not difference.is_own, f"merge: {topic} overwritten", detail)
        if not step.outcome.has_failed_task:
            is_named = any(path.startswith(difference.subject.series) for path in _list_named(step))
            require(is_named, f"merge: {topic} lost", detail)
            yield f"merge: a difference in {topic} is named"
    if step.outcome.has_failed_task:
        yield "merge: an unfinished merge keeps what the vault had"
    elif not differences:
        yield "merge: holders, standing and recoverability are as before"


def _list_named(step: Transition) -> set[str]:
    """Return the paths in the merge's result ``not_restored``."""
    _earlier, _name, rest = step.outcome.output.partition('"not_restored": ')
    rows, _end = json.JSONDecoder().raw_decode(rest)
    require(not rows or "NOT restored" in step.outcome.screen, "merge: silent", "the operator is shown no omission")
    return set().union(*(row["paths"] for row in rows))


def list_differences(step: Transition, copy: VaultContents) -> list[Difference]:
    """Return what the vault lacks after a run has merged this copy."""
    return [*_compare_facts(step.before.vault, copy, step.after.vault), *_compare_archives(step, copy)]


def _compare_facts(vault: VaultContents, copy: VaultContents, merged: VaultContents) -> Iterator[Difference]:
    """Compare each fact with that of the side which has changed it since the two diverged.

    If both have, either value is accepted, but the copy cannot end a restriction of which it never knew.
    """
    own_facts, copy_facts, merged_facts = map(vault_facts.read, (vault, copy, merged))
    shared_paths = {"", *(path for path, _content in vault.objects.items() & copy.objects.items())}
    for subject in sorted(own_facts.keys() | copy_facts.keys()):
        own, copied, result = (facts.get(subject, Fact()) for facts in (own_facts, copy_facts, merged_facts))
        has_own_change = own.source not in shared_paths
        if copied.source in shared_paths or (has_own_change and subject.topic == STANDING and not copied.value):
            accepted = [own.value]
        else:
            accepted = [own.value, copied.value] if has_own_change else [copied.value]

        if result.value not in accepted and not _has_moved(subject, accepted, own_facts, shared_paths):
            is_own = has_own_change or copied.source in shared_paths
            yield Difference(subject, f"is {result.value} instead of {accepted[0]}", is_own)


def _has_moved(subject: Subject, key_ids: list, own_facts: dict[Subject, Fact], shared_paths: set[str]) -> bool:
    """Return whether the restored vault has since noted a location's key elsewhere on the same host."""
    if not subject.series.startswith("places/") or subject.series.startswith("places/holder/"):
        return False
    others = [fact for other, fact in own_facts.items() if other.series == subject.series and other != subject]
    return any(fact.value and fact.value in key_ids and fact.source not in shared_paths for fact in others)


def _compare_archives(step: Transition, copy: VaultContents) -> Iterator[Difference]:
    """Compare what today's agents can decrypt, and which certificates the records have."""
    agents = step.world.office.list_current()
    merged = step.after.vault
    for side in (step.before.vault, copy):
        for key_id in side.records:
            if f"destroyed/{key_id}" in merged.objects:
                continue
            subject = Subject(RECOVERABILITY, f"records/{key_id}/")
            if side.can_open(key_id, agents) and not merged.can_open(key_id, agents):
                yield Difference(subject, "today's agents cannot decrypt it", is_own=side is not copy)
            elif side.list_certificates(key_id) - merged.list_certificates(key_id):
                yield Difference(subject, "a certificate is missing", is_own=side is not copy)


def check_nothing_comes_back(step: Transition) -> Iterator[str]:
    """Require that no merge, finished or not, adds a sealed key or share that either side has destroyed or retired.

    A successful merge must also name the destroyed ones that the backup has brought back.
    """
    rollback = step.find_merged_rollback()
    if rollback is None:
        return
    vault, copy = step.before.vault, rollback.newer
    forbidden = vault.destroyed | copy.destroyed | _list_ended_secrets(vault, copy)
    added = step.after.vault.objects.keys() - vault.objects.keys()
    added -= {path for path in added & copy.destroyed if _is_renumbered(path, step.after.vault.objects[path], copy)}
    require(added.isdisjoint(forbidden), "merge: destroyed, and back", str(sorted(added & forbidden)))
    if forbidden:
        yield "merge: nothing that was destroyed comes back"

    revived = {path for path in copy.destroyed & vault.objects.keys() if path.startswith(_SECRETS)}
    if revived and not step.outcome.has_failed_task:
        require(revived <= _list_named(step), "merge: destroyed, and not named", str(sorted(revived)))
        yield "merge: what the backup has brought back is named"


def _is_renumbered(path: str, content: bytes, copy: VaultContents) -> bool:
    """Return whether a statement is one that the copy still has, and that has only taken a destroyed one's number."""
    series = f"{path.rpartition('/')[0]}/"
    kept = [other for name, other in copy.objects.items() if name.startswith(series)]
    return path.startswith("approvals/") and content in kept


def _list_ended_secrets(vault: VaultContents, copy: VaultContents) -> set[str]:
    """Return the paths of the copy's secrets for keys and revisions that only the vault has marked as ended."""
    marks = vault.objects.keys() - copy.objects.keys()
    ended: set[str] = set()
    kept: set[str] = set()
    for key_id, revisions in copy.records.items():
        retired = vault.list_retired_sealed_keys(key_id)
        for record in revisions:
            has_ended = f"destroyed/{key_id}" in marks or record["sealed_key"] in retired
            (ended if has_ended else kept).update(_list_secrets(record))
        if f"destroyed/{key_id}" not in marks:  # a retirement keeps them, and a killed merge may have copied its mark
            kept.update(f"sealed/{digest}" for digest in copy.list_retired_sealed_keys(key_id))
    return ended - kept


def _list_secrets(record: dict) -> Iterator[str]:
    yield f"sealed/{record['sealed_key']}"
    for group in record["groups"]:
        for agent in group["agents"]:
            yield from (f"{prefix}/{agent['agent_id']}/{agent['share']}" for prefix in ("shares", "layered"))
