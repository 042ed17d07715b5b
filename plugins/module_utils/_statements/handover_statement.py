# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handing shares over: the word of who leaves (docs/formats.md). That of who takes the shares: takeover_statement.py.

Invariants: a handover says who follows whom, with all certificates of the successor. It is signed by the leaving agent,
or, when that agent is lost or a whole group is replaced, by others of the group; successions.py knows when that counts.
Each signature is verified with the certificate that the record names.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated, Any, Union

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import MOST_AGENTS
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import (
    Codec,
    Digest,
    DigestOrEmpty,
    Statement,
    Time,
    make_codec,
    since,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor

#: Bytes of the shares in one statement: it fits any vault, in base64 twice.
_LARGEST = 300_000
#: The allowance for the members of a share other than its message, in bytes.
_SHARE_OVERHEAD = 400


def _load_successor(value: dict[str, Any]) -> Successor | NewGroup:
    """Convert a handover's JSON member ``successor`` to a single agent or a new recovery group."""
    kind = NewGroup if "agents" in value else Successor
    return make_codec(kind, 1).load(value)


def _dump_successor(successor: Successor | NewGroup) -> dict[str, Any]:
    """Convert a single agent or a new recovery group to a handover's JSON member ``successor``."""
    return make_codec(type(successor), 1).dump(successor)


_SUCCESSOR = Codec(dict, load=_load_successor, dump=_dump_successor)


@dataclass(frozen=True)
class HandedShare:
    """A share for somebody.

    Attributes:
        key_id, record, group: whose share it is: the revision's number, and the name of the group.
        message: the share text, sealed to its receiver.
        message_digest: of what is inside, where the message has a post-quantum layer; empty where it has none.
    """

    key_id: Digest
    record: int
    group: str
    message: bytes = field(repr=False)
    message_digest: DigestOrEmpty = since(2, "")

    @property
    def digest(self) -> str:
        """By which a record names the share."""
        return self.message_digest or canonical.hash_bytes(self.message)

    @property
    def place(self) -> tuple[str, int, str]:
        """What it is a share of."""
        return self.key_id, self.record, self.group


@dataclass(frozen=True)
class Handover(Statement):
    """Version 2 has shares with the post-quantum layer; version 3 is to a new group, with or without it.

    Attributes:
        agent_id: whose place the successor takes; of a new group its own ID.
        recipient_id: of the agent who gets these shares to work out others, or to prove them; empty: they are for the
            successor, or for an agent of the new group.
    """

    FORMAT = "handover"
    LATEST = 3
    PAYLOAD_TYPE = "application/vnd.keyops.handover.v1+json"

    agent_id: Digest
    successor: Annotated[Union[Successor, NewGroup], _SUCCESSOR]
    recipient_id: DigestOrEmpty
    created: Time
    shares: tuple[HandedShare, ...]
    #: For writing: a statement without shares has the version of those that follow it.
    is_layered: bool = field(default=False, compare=False, metadata={"stored": False})

    def choose_version(self) -> int:
        if isinstance(self.successor, NewGroup):
            return 3
        if self.is_layered or any(share.message_digest for share in self.shares):
            return 2
        return 1

    def validate(self, version: int) -> None:
        if version == 2 and not all(share.message_digest for share in self.shares):
            raise FormatError("handover: a share lacks its digest")
        if isinstance(self.successor, NewGroup) != (version == 3):
            raise FormatError("handover: a new group is required in version 3 and forbidden in other versions")
        if not isinstance(self.successor, NewGroup):
            return

        group = self.successor
        agent_ids = {agent.agent_id for agent in group.agents}
        has_duplicates = len(agent_ids) != len(group.agents)
        if has_duplicates or not 1 <= group.threshold <= len(group.agents) <= MOST_AGENTS:
            raise FormatError(
                "new group: the threshold is invalid for the number of agents, or an agent is listed twice"
            )
        if group.prover_id not in agent_ids:
            raise FormatError("new group: the prover must be a member of the new group")
        if self.agent_id != group.agent_id:
            raise FormatError("handover: the group ID does not match the new group")


def sign_handover(
    agent_id: str,
    successor: Successor | NewGroup,
    shares: Sequence[HandedShare],
    signing_key: Any,
    recipient_id: str = "",
) -> list[bytes]:
    """Envelopes, signed by an agent's cryptography key object: the first without a share, then what they take."""
    is_layered = any(share.message_digest for share in shares)
    created = times.write_time(times.now())
    header = Handover(agent_id, successor, recipient_id, created, (), is_layered)
    if not shares:
        return []

    envelopes = [header.sign(signing_key)]
    for batch in _split(shares):
        handover = replace(header, shares=tuple(batch))
        envelopes.append(handover.sign(signing_key))
    return envelopes


def _split(shares: Sequence[HandedShare]) -> Iterator[list[HandedShare]]:
    batch: list[HandedShare] = []
    size = 0
    for share in shares:
        if batch and size + len(share.message) > _LARGEST:
            yield batch
            batch = []
            size = 0
        batch.append(share)
        size += len(share.message) + _SHARE_OVERHEAD
    if batch:
        yield batch
