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

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypedDict, cast

from ....module_utils._base.errors import FormatError, ObjectNotFound, RecoveryError
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._base.formats.record import Record, RecordedGroup
from ....module_utils._base.remedies import offer
from ....module_utils._pki.statements import decision_statement
from ....module_utils._pki.statements.codec import check_reason
from ....module_utils._pki.statements.decision_statement import Decision, Target
from ....module_utils._pki.statements.quorum import Poll, count_votes
from ..vault import numbered, paging
from ..vault.contract import Vault
from ..vault.suggestion import suggest_stored
from . import current_revisions, destroyed_archives
from .records import collect_agent_ids

_HOLD_FORMAT = "keyops-hold/1"
#: A hold that was placed on all keys of an owner has the further member ``key_owner``.
_OWNER_HOLD_FORMAT = "keyops-hold/2"
_HOLD_FIELDS = {"key_id": str, "number": int, "reason": str, "decision_id": str, "created": str}
#: How many approvals of one agent are read. A later one replaces an earlier one that is invalid.
_MAX_APPROVALS = 4


class _OptionalHold(TypedDict, total=False):
    key_owner: str
    key_id: str
    number: int


class Hold(_OptionalHold):
    """A hold, or with a ``decision_id`` the release of all earlier holds. An unreadable one has no key ID or number."""

    format: str
    reason: str
    decision_id: str
    created: str


def create(vault: Vault, decision_id: str, envelope: bytes, targets: Sequence[Target]) -> None:
    """Store a signed decision on which recovery agents will vote, such as one to destroy archived keys.

    ``envelope`` is the signed decision. ``targets``, the keys that it concerns, are stored first, split into pages.
    """
    pages = decision_statement.dump_pages(targets)
    vault.create({paths.decision(canonical.hash_bytes(page)): page for page in pages})
    vault.create({paths.decision(decision_id): envelope})


def read(vault: Vault, decision_id: str) -> Decision:
    """Read a decision on which recovery agents vote, such as to destroy archives, and verify its ID and signature.

    Raises:
        ObjectNotFound: The vault has no decision with this ID.
        RecoveryError, FormatError: The stored decision has another ID, or its requester did not sign it.
    """
    return decision_statement.verify(read_envelope(vault, decision_id), decision_id)


def read_envelope(vault: Vault, decision_id: str) -> bytes:
    """Return the signed bytes of a decision on which recovery agents vote, unverified; or raise ObjectNotFound."""
    path = paths.decision(decision_id)
    objects = vault.read([path])
    if not objects:
        suggestion = suggest_stored(vault, paths.DECISIONS, decision_id)
        remedy = offer("compare the ID with what the requester was shown", "correct")
        raise ObjectNotFound(f"the vault has no decision {decision_id}{suggestion}", remedy)
    return objects[path]


def read_targets(vault: Vault, decision: Decision) -> Iterator[list[Target]]:
    """Yield the keys that a decision of the recovery agents concerns, such as keys whose archives are to be destroyed.

    The list is stored in pages, and each is yielded after its digest has been verified.
    """
    for digest in decision.pages:
        path = paths.decision(digest)
        objects = vault.read([path])
        if not objects:
            raise ObjectNotFound(f"page {digest} of the decision is missing from the vault; create a new decision")
        yield decision_statement.read_page(objects[path], digest)


def iterate_unexpired(vault: Vault, purpose: str) -> Iterator[tuple[str, Decision, dict[str, frozenset[str]]]]:
    """Yield each valid, unexpired decision with this purpose: its ID, itself, and the named digests by key ID."""
    for path, content in paging.walk_objects(vault, paths.DECISIONS):
        decision_id = path.partition("/")[2]
        named = {}
        try:
            decision = decision_statement.verify(content, decision_id)
            decision_statement.require_unexpired(decision)
            if decision.purpose != purpose:
                continue
            for page in read_targets(vault, decision):
                named.update({target.key_id: frozenset(target.sealed_keys) for target in page})
        except FormatError, RecoveryError, ObjectNotFound:
            continue  # the pages of targets have the same prefix, and the status reports invalid decisions
        yield decision_id, decision, named


def read_poll(vault: Vault, decision_id: str, decision: Decision, valid: Mapping[str, Iterable[Record]]) -> Poll:
    """Read the recovery agents' signed votes on a decision, such as to destroy archived keys, without verifying them.

    Args:
        valid: By key ID, the revisions of the archive record. The votes of all agents that they name are read.
    """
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


def read_first_approvals(vault: Vault, decision_id: str, agent_ids: Iterable[str]) -> dict[str, list[str]]:
    """Return, by agent ID, each agent's first stored approval of a decision, in base64 and unverified."""
    approval_paths = [paths.decision_approval(decision_id, agent_id, 1) for agent_id in agent_ids]
    approvals = {}
    for path, content in vault.read(approval_paths).items():
        agent_id = path.split("/")[3]
        approvals[agent_id] = [canonical.encode_base64(content)]
    return approvals


def is_decided(poll: Poll, revisions: Sequence[Record]) -> bool:
    """Return whether enough recovery agents have voted for a decision about a key, such as to destroy its archive.

    Each of these revisions of the key's archive record needs the quorum of one of its recovery groups. Without any
    revision, the result is False.
    """
    if not revisions:
        return False
    return all(_has_approving_group(poll, revision) for revision in revisions)


def _has_approving_group(poll: Poll, revision: Record) -> bool:
    """Return whether a quorum of any recovery group in this archive record is among the agents' votes in ``poll``."""
    return any(count_votes(group, poll).has_quorum for group in revision.groups)


def describe_missing_approvals(poll: Poll, revisions: Sequence[Record]) -> str:
    """Describe which recovery agents must still vote for a decision about a key, such as to destroy its archive.

    The text covers the first revision of the key's archive record that has no quorum. Any one of its groups suffices.
    """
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
    """Store a recovery agent's signed vote (``envelope``) for a decision, such as one to destroy archived keys."""

    def path_of(name: str, number: int) -> str:
        """Return the vault path of the vote with this sequence number by the recovery agent whose ID is ``name``."""
        return paths.decision_approval(decision_id, name, number)

    numbered.add(vault, path_of, {agent_id: lambda _number: envelope})


def add_hold(vault: Vault, key_ids: Iterable[str], reason: str, decision_id: str = "", key_owner: str = "") -> None:
    """Place a legal hold on each key, which prevents the destruction of its archive.

    With ``decision_id``, the ID of the recovery agents' vote to release the existing holds, record that release
    instead. With ``key_owner``, the hold also covers that owner's later keys (_custody/retention/owner_holds.py).
    """
    check_reason(reason)
    common = {
        "format": _HOLD_FORMAT,
        "reason": reason,
        "decision_id": decision_id,
        "created": times.format_time(times.now()),
    }
    if key_owner:
        common.update(format=_OWNER_HOLD_FORMAT, key_owner=key_owner)

    def build_serializer(key_id: str) -> Callable[[int], bytes]:
        """Return a function that serializes this key's legal hold or its release, given a sequence number."""
        return lambda number: canonical.dumps({**common, "key_id": key_id, "number": number})

    numbered.add(vault, paths.hold, {key_id: build_serializer(key_id) for key_id in key_ids})


def read_holds(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[bytes]]:
    """Return each key's stored legal holds and their releases, oldest first."""
    return numbered.read(vault, paths.hold, key_ids)


def count_holds(vault: Vault, key_ids: Iterable[str]) -> dict[str, int]:
    """Count each key's legal holds and releases. A decision applies only while its ``Target`` has that count."""
    return {key_id: len(contents) for key_id, contents in read_holds(vault, key_ids).items()}


def find_protected_by_holds(vault: Vault, targets: Sequence[Target]) -> set[str]:
    """Return the IDs of the keys that have a legal hold, or have had one since the decision with these targets."""
    key_ids = [target.key_id for target in targets]
    hold_counts = count_holds(vault, key_ids)
    held_since = {target.key_id for target in targets if hold_counts[target.key_id] != target.holds}
    return held_since.union(find_held(vault, key_ids))


def parse_hold(content: bytes) -> Hold:
    """Parse a legal hold or a release. An unreadable object counts as a hold."""
    for version, fields in ((_HOLD_FORMAT, _HOLD_FIELDS), (_OWNER_HOLD_FORMAT, {**_HOLD_FIELDS, "key_owner": str})):
        with contextlib.suppress(FormatError):
            return cast(Hold, canonical.load_object(content, version, fields))
    return {"format": _HOLD_FORMAT, "decision_id": "", "reason": "a hold that cannot be read", "created": ""}


def find_held(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[str]]:
    """Return the reasons of the legal holds that no quorum has released, by key ID, for the keys that have any."""
    active = find_active_holds(vault, key_ids)
    return {key_id: list(dict.fromkeys(hold["reason"] for hold in holds)) for key_id, holds in active.items()}


def find_ever_held(vault: Vault, key_ids: Iterable[str], key_owner: str, reason: str) -> set[str]:
    """Return those of the keys on which this hold on an owner was placed, even if it has been released since."""
    found = set()
    for key_id, contents in read_holds(vault, key_ids).items():
        if any((hold.get("key_owner"), hold["reason"]) == (key_owner, reason) for hold in map(parse_hold, contents)):
            found.add(key_id)
    return found


def find_active_holds(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[Hold]]:
    """Return the legal holds that no quorum has released, by key ID, for the keys that have any."""
    holds_by_key = {}
    releases = []
    for key_id, contents in read_holds(vault, key_ids).items():
        holds = [parse_hold(content) for content in contents]
        holds_by_key[key_id] = holds
        for hold in holds:
            if hold["decision_id"]:
                releases.append((hold["decision_id"], key_id))
    approved_releases = _find_approved_targets(vault, "lift_hold", releases)

    held: dict[str, list[Hold]] = {}
    for key_id, holds in holds_by_key.items():
        first_active = 0
        for index, hold in enumerate(holds):
            # A release counts only if it directly follows the holds that its decision covers.
            released = approved_releases.get((hold["decision_id"], key_id))
            if released and released.holds == index:
                first_active = index + 1
        active_holds = holds[first_active:]
        if active_holds:
            held[key_id] = active_holds
    return held


def find_approved_for_destruction(vault: Vault, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the keys whose archive is marked for destruction and approved for it by a quorum of recovery agents.

    Each key ID maps to the ID of the approved decision. A key is left out if that decision can no longer destroy it:
    it is under a legal hold, or it was held or archived again after the decision was made.
    """
    marks = destroyed_archives.read_decision_ids(vault, key_ids)
    pairs = [(decision_id, key_id) for key_id, decision_id in marks.items()]
    decided = _find_approved_targets(vault, "destroy", pairs)
    targets = list(decided.values())
    kept = find_protected_by_holds(vault, targets) | _find_archived_anew(vault, targets)
    return {key_id: decision_id for decision_id, key_id in decided if key_id not in kept}


def is_archived_anew(target: Target, in_use: Iterable[Record]) -> bool:
    """Return whether a key's current revisions have a sealed key that a decision to destroy it does not name."""
    # A subset is accepted, because a restored backup may have fewer sealed keys than the decision names.
    return any(revision.sealed_key not in target.sealed_keys for revision in in_use)


def _find_archived_anew(vault: Vault, targets: Sequence[Target]) -> set[str]:
    """Return the IDs of the keys that were archived again after a decision, and that no later one has destroyed."""
    if not targets:
        return set()
    current = current_revisions.read_current(vault, [target.key_id for target in targets])
    key_ids = {target.key_id for target in targets if is_archived_anew(target, current[target.key_id])}
    return key_ids - destroyed_archives.find(vault, key_ids)


def _find_approved_targets(
    vault: Vault, purpose: str, pairs: Iterable[tuple[str, str]]
) -> dict[tuple[str, str], Target]:
    """Return the (decision ID, key ID) pairs for which a quorum of the key's recovery agents has voted.

    Only decisions with this ``purpose`` count: ``destroy`` an archive, or ``lift_hold`` to release its legal holds.
    Each pair maps to the decision's entry for the key.
    """
    keys_by_decision: dict[str, set[str]] = {}
    for decision_id, key_id in pairs:
        keys_by_decision.setdefault(decision_id, set()).add(key_id)

    approved = {}
    for decision_id, key_ids in keys_by_decision.items():
        targets: list[Target] = []
        try:
            decision = read(vault, check_digest(decision_id))
            for page in read_targets(vault, decision):
                targets.extend(target for target in page if target.key_id in key_ids)
        except FormatError, RecoveryError, ObjectNotFound:
            continue  # a missing or invalid decision approves nothing

        current = current_revisions.read_current(vault, key_ids)
        poll = read_poll(vault, decision_id, decision, current)
        for target in targets:
            if decision.purpose == purpose and is_decided(poll, current[target.key_id]):
                approved[decision_id, target.key_id] = target
    return approved
