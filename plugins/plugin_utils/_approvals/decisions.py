# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decisions and holds in the vault.

A hold keeps a key's archive from being destroyed. One person places it; it holds until a quorum lifts all holds that
there were, by a decision. Whoever destroys marks the key first and looks for holds second; whoever places a hold writes
it first and looks for the mark second. So at the same moment, at least one sees the other, and nothing is destroyed
that somebody was told is held. A decision to destroy counts no more when there was a hold since: the agents decide
anew.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, ObjectNotFound, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import decision_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.decision_statement import Decision, Target
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, destroyed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import agents_of
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest_stored

_HOLD = "keyops-hold/1"
_HOLD_FIELDS = {"key_id": str, "number": int, "reason": str, "decision_id": str, "created": str}
#: Approvals of one agent that are looked at: each mends the one before.
_APPROVALS = 4


class _OptionalHold(TypedDict, total=False):
    key_id: str
    number: int


class Hold(_OptionalHold):
    """A hold, or with a ``decision_id`` the release of all earlier holds. An unreadable one has no key ID or number."""

    format: str
    reason: str
    decision_id: str
    created: str


def create(vault: Vault, decision_id: str, envelope: bytes, targets: Sequence[Target]) -> None:
    """Store a decision behind the pages that it names."""
    pages = decision_statement.write_pages(targets)
    vault.create({paths.decision(canonical.hash_bytes(page)): page for page in pages})
    vault.create({paths.decision(decision_id): envelope})


def read(vault: Vault, decision_id: str) -> Decision:
    """The verified decision.

    Raises:
        ObjectNotFound: there is none of this ID.
        RecoveryError, FormatError: it is another one, or its requester did not sign it.
    """
    return decision_statement.verify(read_envelope(vault, decision_id), decision_id)


def read_envelope(vault: Vault, decision_id: str) -> bytes:
    """The signed decision, unverified."""
    objects = vault.read([paths.decision(decision_id)])
    if not objects:
        nearest = suggest_stored(vault, "decisions/", decision_id)
        raise ObjectNotFound(
            f"the vault has no decision {decision_id}{nearest}: compare the ID with what the requester was shown"
        )
    return objects[paths.decision(decision_id)]


def read_targets(vault: Vault, decision: Decision) -> Iterator[list[Target]]:
    """The targets, a page at a time."""
    for digest in decision.pages:
        objects = vault.read([paths.decision(digest)])
        if not objects:
            raise ObjectNotFound(f"page {digest} of the decision is missing from the vault; create a new decision")
        yield decision_statement.read_page(objects[paths.decision(digest)], digest)


def read_poll(vault: Vault, decision_id: str, decision: Decision, sound: Mapping[str, Iterable[Record]]) -> Poll:
    """The approvals of all agents of these revisions."""
    agents = {agent_id for revisions in sound.values() for agent_id in agents_of(revisions)}
    wanted = {
        paths.decision_approval(decision_id, agent_id, number): agent_id
        for agent_id in agents
        for number in range(1, _APPROVALS + 1)
    }
    approvals: dict[str, list[bytes]] = {}
    for path, envelope in vault.read(wanted).items():
        approvals.setdefault(wanted[path], []).append(envelope)
    return decision_statement.make_poll(decision_id, decision, approvals)


def is_decided(poll: Poll, revisions: Sequence[Record]) -> bool:
    """Whether there is a revision, and each one has a group that has agreed."""
    agreed = (any(count_votes(group, poll).has_quorum for group in revision.groups) for revision in revisions)
    return bool(revisions) and all(agreed)


def describe_missing(poll: Poll, revisions: Sequence[Record]) -> str:
    """Who has yet to approve, for the first of these revisions that is not decided; any of its groups will do."""
    groups = next((revision.groups for revision in revisions if not is_decided(poll, [revision])), ())
    tallies = ((group.name, count_votes(group, poll)) for group in groups)
    missing = " or ".join(
        f"{tally.missing} more of {name} ({', '.join(agent.name for agent in tally.awaited)})"
        for name, tally in tallies
    )
    if len({revision.sealed_key for revision in revisions}) > 1:
        return f"{missing}; if too many of them are lost, the playbook agents must first retire their old revision"
    return missing


def add_approval(vault: Vault, decision_id: str, agent_id: str, envelope: bytes) -> None:
    """Store an agent's approval of a decision."""

    def path_of(name: str, number: int) -> str:
        return paths.decision_approval(decision_id, name, number)

    numbered.add(vault, path_of, {agent_id: lambda dummy: envelope})


def add_hold(vault: Vault, key_ids: Iterable[str], reason: str, decision_id: str = "") -> None:
    """Place a hold on each key; with the ID of a decision, lift all that there are."""
    check_reason(reason)
    common = {"format": _HOLD, "reason": reason, "decision_id": decision_id, "created": times.write_time(times.now())}

    def write(key_id: str) -> Callable[[int], bytes]:
        return lambda number: canonical.dumps({**common, "key_id": key_id, "number": number})

    numbered.add(vault, paths.hold, {key_id: write(key_id) for key_id in key_ids})


def read_holds(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[bytes]]:
    """The holds of each key, oldest first, lifted ones among them."""
    return numbered.read(vault, paths.hold, key_ids)


def parse_hold(content: bytes) -> Hold:
    """The members of a hold or release. What cannot be read is a hold."""
    try:
        return cast(Hold, canonical.load_object(content, _HOLD, _HOLD_FIELDS))
    except FormatError:
        return {"format": _HOLD, "decision_id": "", "reason": "a hold that cannot be read", "created": ""}


def find_held(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[str]]:
    """Of each key with holds that no quorum has released, their reasons."""
    holds = {key_id: list(map(parse_hold, series)) for key_id, series in read_holds(vault, key_ids).items()}
    releases = [(hold["decision_id"], key_id) for key_id in holds for hold in holds[key_id] if hold["decision_id"]]
    decided = _find_decided(vault, "lift_hold", releases)
    held: dict[str, list[str]] = {}
    for key_id, series in holds.items():
        valid = [index for index, hold in enumerate(series) if decided.get((hold["decision_id"], key_id)) == index]
        if standing := series[max(valid, default=-1) + 1 :]:
            held[key_id] = [hold["reason"] for hold in standing]
    return held


def find_condemned(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """By key ID the decision, of keys that are marked as destroyed by a quorum and have got no hold since."""
    marks = destroyed_archives.read_marks(vault, key_ids)
    decided = _find_decided(vault, "destroy", [(decision_id, key_id) for key_id, decision_id in marks.items()])
    series = read_holds(vault, marks)
    held = find_held(vault, marks)
    return {
        key_id: decision_id
        for (decision_id, key_id), holds in decided.items()
        if holds == len(series[key_id]) and key_id not in held
    }


def _find_decided(vault: Vault, purpose: str, pairs: Iterable[tuple[str, str]]) -> dict[tuple[str, str], int]:
    """Of pairs of decision ID and key ID, those that a quorum has decided, and how many holds the key had then."""
    wanted: dict[str, set[str]] = {}
    for decision_id, key_id in pairs:
        wanted.setdefault(decision_id, set()).add(key_id)
    decided = {}
    for decision_id, key_ids in wanted.items():
        try:
            decision = read(vault, check_digest(decision_id))
            targets = [target for page in read_targets(vault, decision) for target in page if target.key_id in key_ids]
        except (FormatError, RecoveryError, ObjectNotFound):
            continue  # it decides nothing
        present = current_revisions.read_present(vault, key_ids)
        poll = read_poll(vault, decision_id, decision, present)
        for target in targets:
            if decision.purpose == purpose and is_decided(poll, present[target.key_id]):
                decided[decision_id, target.key_id] = target.holds
    return decided
