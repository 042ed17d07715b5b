# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent of a new group takes its new shares over: on its own machine, with its own keys.

1. The handover is signed by an agent of the old group, and m of that group have named this new one and its prover. Else
   somebody could have this agent open its shares of today for a prover of their own.
2. Each share opens, and agrees with the record in everything but the threshold and the digests of the shares.
3. All agents but the prover release their shares to it. The prover sees that all of them are right
   (_membership/new_shares.py), and signs for no others.

The prover's machine has enough shares to open these keys while it does that, as the recipient's had.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import process_pool
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    QuorumNotReached,
    RecoveryError,
    ShareMismatch,
    SignatureInvalid,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import (
    handed_shares,
    new_shares,
    released_shares,
    successions,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.outgoing_shares import OutgoingShares
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.released_shares import Released
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.share_takeover import (
    Row,
    TakeOverGroupReply,
    TakeOverGroupRequest,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import check_share
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import share_text
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import takeover_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import (
    HandedShare,
    Handover,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.takeover_statement import TakenShare

#: By key ID and number, the revisions.
Known = Mapping[str, Mapping[int, Record]]


@dataclass(frozen=True)
class _Outcome:
    """What became of one share: it is taken, and maybe released to the prover; or there is a problem."""

    taken: TakenShare | None = None
    to_prover: HandedShare | None = None
    problem: str | None = None


@dataclass(frozen=True)
class _Work:
    """What this agent gets, from whom and with whom.

    Attributes:
        handovers: each signed statement, with its shares.
    """

    handovers: Sequence[tuple[bytes, tuple[HandedShare, ...]]]
    new: NewGroup
    known: Known
    released: Released
    statements: successions.Statements
    keys: release.AgentKeys

    def take(self, task: tuple[int, int]) -> _Outcome:
        """Check a share, named by the numbers of its handover and of its place there."""
        envelope, shares = self.handovers[task[0]]
        try:
            return self._take(shares[task[1]], envelope)
        except (RecoveryError, FormatError) as error:
            return _Outcome(problem=str(error))

    def _take(self, handed: HandedShare, envelope: bytes) -> _Outcome:
        revision, before = self._find_place(handed)
        if not any(successions.read_word(envelope, agent.signing_certificate) for agent in before.agents):  # 1
            raise SignatureInvalid("no agent of the group has signed this handover")
        if self.new not in successions.list_agreed(before, self.new.agent_id, self.statements):
            raise QuorumNotReached(f"too few agents of the group {before.name!r} have approved this new group")
        share = handed_shares.open_handed(handed, self.keys, self._find_self().encryption_certificate)  # 2
        after = new_shares.propose_group(before, self.new, share.share_digests)
        check_share(share, revision, after, next(each for each in after.agents if each.agent_id == self.keys.agent_id))
        if share.wrapped:
            # Not at the top: agents of keys from files load nothing of it.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

            wrapped_key_open.open_proven(share, self.keys.wrapping_key)
        if self.keys.agent_id == self.new.prover_id:  # 3
            new_shares.prove(revision, before, after, chain([share], self._open_released(handed.place)))
            to_prover = None
        else:
            to = (self.new.prover.encryption_certificate, self.new.prover_layer)
            to_prover = handed_shares.seal(share, revision.number, *to)
        digests = (share_text.hash_values(share.values), share_text.hash_values(share.share_digests))
        return _Outcome(TakenShare(*handed.place, handed.digest, *digests), to_prover)

    def _find_place(self, handed: HandedShare) -> tuple[Record, RecordedGroup]:
        revision = self.known.get(handed.key_id, {}).get(handed.record)
        for group in revision.groups if revision else ():
            if revision and group.name == handed.group == self.new.name:
                return revision, group
        raise ShareMismatch("the vault has no such revision with that group")

    def _find_self(self) -> Successor:
        own = (self.keys.name, self.keys.agent_id, self.keys.signer_id)
        for agent in self.new.agents:
            if (agent.name, agent.agent_id, key_id_of_certificate(agent.signing_certificate)) == own:
                return agent
        raise ShareMismatch(f"the new group has no agent {self.keys.name!r} with these keys")

    def _open_released(self, place: tuple[str, int, str]) -> Iterator[Share]:
        """Who released a share does not matter: its digest says whether it is the right one."""
        certificate = self.new.prover.encryption_certificate
        new_ids = {agent.agent_id for agent in self.new.agents}
        # Those of the recipient first: all of them are needed, and of the new agents' only some.
        for dummy, dummy2, handed in sorted(self.released.get(place, ()), key=lambda item: item[0] in new_ids):
            with contextlib.suppress(RecoveryError, FormatError):  # no share
                yield handed_shares.open_handed(handed, self.keys, certificate)


def run(
    relay: TakeOverGroupRequest, known: Known, keys: release.AgentKeys, processes: int
) -> FlowResult[TakeOverGroupReply, Row]:
    """See the module's docstring."""
    group_id = relay["predecessor_id"]
    envelopes = [canonical.decode(text) for text in relay["handovers"]]
    handovers = [(envelope, Handover.read_unverified(envelope)) for envelope in envelopes]
    new = handovers[0][1].successor
    if not isinstance(new, NewGroup):
        raise FormatError("the handover names no new group")
    if new.prover_layer:
        # Not at the top: many agents have no such key.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_keys

        post_quantum_keys.import_library()
    released = released_shares.read(relay["released"], group_id, new, keys.agent_id)
    statements = {
        (group_id, agent_id): [canonical.decode(text) for text in texts]
        for agent_id, texts in relay["statements"].items()
    }
    shares = [(envelope, handover.shares) for envelope, handover in handovers]
    work = _Work(shares, new, known, released, statements, keys)
    outgoing = OutgoingShares(group_id, new)
    taken: dict[int, list[TakenShare]] = {}
    results: list[Row] = []
    tasks = [(number, place) for number, (dummy, each) in enumerate(shares) for place in range(len(each))]
    for (number, place), outcome in zip(tasks, process_pool.work_in_order(work.take, tasks, processes)):
        handed = shares[number][1][place]
        row = Row(
            key_id=handed.key_id,
            record=handed.record,
            group=handed.group,
            changed=outcome.taken is not None,
            problem=outcome.problem,
        )
        results.append(row)
        if outcome.taken:
            taken.setdefault(number, []).append(outcome.taken)
        if outcome.to_prover:
            outgoing.release(new.prover_id, outcome.to_prover)
    takeovers = [
        canonical.encode(takeover_statement.sign_takeover(keys.agent_id, group_id, each, keys.signing_key))
        for each in taken.values()
    ]
    reply = TakeOverGroupReply(takeovers=takeovers, **outgoing.sign(keys.signing_key))
    return FlowResult(bool(takeovers), results, relay=reply)
