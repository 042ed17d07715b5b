# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store and read quorum decisions and legal holds.

A hold prevents the destruction of an archived key. One person places it, and it applies until a quorum's decision
releases all holds that existed then.

A destruction first marks the key and then checks for holds; a new hold is first written, and then checks for the
destruction mark. If the two run at the same time, at least one sees the other, so a key that was reported as held is
never destroyed. A decision to destroy a key is void if a hold was placed after it: the agents must decide again.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypedDict, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, ObjectNotFound, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedGroup,
    check_digest,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import decision_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.decision_statement import Decision, Target
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, destroyed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import collect_agent_ids
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest_stored

_HOLD_FORMAT = "keyops-hold/1"
_HOLD_FIELDS = {"key_id": str, "number": int, "reason": str, "decision_id": str, "created": str}
#: How many approvals of one agent are read. A later one replaces an earlier one that is invalid.
_MAX_APPROVALS = 4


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
    """Store the pages that list a decision's target keys, and then the signed decision."""
    pages = decision_statement.dump_pages(targets)
    vault.create({paths.decision(canonical.hash_bytes(page)): page for page in pages})
    vault.create({paths.decision(decision_id): envelope})


def read(vault: Vault, decision_id: str) -> Decision:
    """Read a decision from the vault, and verify its ID and its requester's signature.

    Raises:
        ObjectNotFound: The vault has no decision with this ID.
        RecoveryError, FormatError: The stored decision has another ID, or its requester did not sign it.
    """
    return decision_statement.verify(read_envelope(vault, decision_id), decision_id)


def read_envelope(vault: Vault, decision_id: str) -> bytes:
    """Return a signed decision from the vault without verifying it; raise ObjectNotFound if there is none."""
    path = paths.decision(decision_id)
    objects = vault.read([path])
    if not objects:
        suggestion = suggest_stored(vault, "decisions/", decision_id)
        raise ObjectNotFound(
            f"the vault has no decision {decision_id}{suggestion}: compare the ID with what the requester was shown"
        )
    return objects[path]


def read_targets(vault: Vault, decision: Decision) -> Iterator[list[Target]]:
    """Yield the keys that a decision is about, one verified page at a time."""
    for digest in decision.pages:
        path = paths.decision(digest)
        objects = vault.read([path])
        if not objects:
            raise ObjectNotFound(f"page {digest} of the decision is missing from the vault; create a new decision")
        yield decision_statement.read_page(objects[path], digest)


def read_poll(vault: Vault, decision_id: str, decision: Decision, valid: Mapping[str, Iterable[Record]]) -> Poll:
    """Read a decision's approvals by all agents in these revisions, and return them unverified for ``count_votes``."""
    agent_ids: set[str] = set()
    for revisions in valid.values():
        agent_ids.update(collect_agent_ids(revisions))

    agents_by_path = {}
    for agent_id in agent_ids:
        for number in range(1, _MAX_APPROVALS + 1):
            agents_by_path[paths.decision_approval(decision_id, agent_id, number)] = agent_id

    approvals: dict[str, list[bytes]] = {}
    for path, envelope in vault.read(agents_by_path).items():
        approvals.setdefault(agents_by_path[path], []).append(envelope)
    return decision_statement.build_poll(decision_id, decision, approvals)


def is_decided(poll: Poll, revisions: Sequence[Record]) -> bool:
    """Return whether there are revisions, and in each a quorum of one recovery group has approved the decision."""
    if not revisions:
        return False
    return all(_has_approving_group(poll, revision) for revision in revisions)


def _has_approving_group(poll: Poll, revision: Record) -> bool:
    """Return whether a quorum of any of the revision's recovery groups has approved the decision."""
    return any(count_votes(group, poll).has_quorum for group in revision.groups)


def describe_missing_approvals(poll: Poll, revisions: Sequence[Record]) -> str:
    """Describe who must still approve a decision, for the first revision without a quorum. Any one group suffices."""
    alternatives = []
    for revision in revisions:
        if not _has_approving_group(poll, revision):
            alternatives = [_describe_awaited_agents(poll, group) for group in revision.groups]
            break
    missing = " or ".join(alternatives)

    sealed_keys = {revision.sealed_key for revision in revisions}
    if len(sealed_keys) > 1:
        return f"{missing}; if too many of them are lost, the playbook agents must first retire their old revision"
    return missing


def _describe_awaited_agents(poll: Poll, group: RecordedGroup) -> str:
    """Describe how many more approvals a recovery group needs, and who can give them."""
    tally = count_votes(group, poll)
    names = ", ".join(agent.name for agent in tally.awaited)
    return f"{tally.missing} more of {group.name} ({names})"


def add_approval(vault: Vault, decision_id: str, agent_id: str, envelope: bytes) -> None:
    """Store an agent's approval of a decision."""

    def path_of(name: str, number: int) -> str:
        return paths.decision_approval(decision_id, name, number)

    numbered.add(vault, path_of, {agent_id: lambda _number: envelope})


def add_hold(vault: Vault, key_ids: Iterable[str], reason: str, decision_id: str = "") -> None:
    """Place a legal hold on each key or, with the ID of a decision, record the release of its existing holds."""
    check_reason(reason)
    common = {
        "format": _HOLD_FORMAT,
        "reason": reason,
        "decision_id": decision_id,
        "created": times.format_time(times.now()),
    }

    def build_serializer(key_id: str) -> Callable[[int], bytes]:
        """Return the function that serializes this key's hold, given its number."""
        return lambda number: canonical.dumps({**common, "key_id": key_id, "number": number})

    numbered.add(vault, paths.hold, {key_id: build_serializer(key_id) for key_id in key_ids})


def read_holds(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[bytes]]:
    """Return each key's stored legal holds and their releases, oldest first."""
    return numbered.read(vault, paths.hold, key_ids)


def parse_hold(content: bytes) -> Hold:
    """Parse a legal hold or a release. An unreadable object counts as a hold."""
    try:
        return cast(Hold, canonical.load_object(content, _HOLD_FORMAT, _HOLD_FIELDS))
    except FormatError:
        return {"format": _HOLD_FORMAT, "decision_id": "", "reason": "a hold that cannot be read", "created": ""}


def find_held(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[str]]:
    """Return the reasons of the legal holds that no quorum has released, by key ID, for the keys that have any."""
    holds_by_key = {}
    releases = []
    for key_id, contents in read_holds(vault, key_ids).items():
        holds = [parse_hold(content) for content in contents]
        holds_by_key[key_id] = holds
        for hold in holds:
            if hold["decision_id"]:
                releases.append((hold["decision_id"], key_id))
    approved_releases = _find_approved_targets(vault, "lift_hold", releases)

    held: dict[str, list[str]] = {}
    for key_id, holds in holds_by_key.items():
        first_active = 0
        for index, hold in enumerate(holds):
            # A release counts only if it directly follows the holds that its decision covers.
            if approved_releases.get((hold["decision_id"], key_id)) == index:
                first_active = index + 1
        active_holds = holds[first_active:]
        if active_holds:
            held[key_id] = [hold["reason"] for hold in active_holds]
    return held


def find_approved_for_destruction(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the decision IDs, by key ID, of keys that are marked for destruction by a quorum and not held since."""
    marks = destroyed_archives.read_decision_ids(vault, key_ids)
    pairs = [(decision_id, key_id) for key_id, decision_id in marks.items()]
    decided = _find_approved_targets(vault, "destroy", pairs)
    stored_holds = read_holds(vault, marks)
    held = find_held(vault, marks)

    decision_ids = {}
    for (decision_id, key_id), hold_count in decided.items():
        if hold_count == len(stored_holds[key_id]) and key_id not in held:
            decision_ids[key_id] = decision_id
    return decision_ids


def _find_approved_targets(vault: Vault, purpose: str, pairs: Iterable[tuple[str, str]]) -> dict[tuple[str, str], int]:
    """Return the (decision ID, key ID) pairs that a quorum has approved for this purpose.

    Each pair maps to the number of legal holds that the key had when the decision was requested.
    """
    keys_by_decision: dict[str, set[str]] = {}
    for decision_id, key_id in pairs:
        keys_by_decision.setdefault(decision_id, set()).add(key_id)

    hold_counts = {}
    for decision_id, key_ids in keys_by_decision.items():
        targets: list[Target] = []
        try:
            decision = read(vault, check_digest(decision_id))
            for page in read_targets(vault, decision):
                targets.extend(target for target in page if target.key_id in key_ids)
        except (FormatError, RecoveryError, ObjectNotFound):
            continue  # a missing or invalid decision approves nothing

        current = current_revisions.read_current(vault, key_ids)
        poll = read_poll(vault, decision_id, decision, current)
        for target in targets:
            if decision.purpose == purpose and is_decided(poll, current[target.key_id]):
                hold_counts[decision_id, target.key_id] = target.holds
    return hold_counts
