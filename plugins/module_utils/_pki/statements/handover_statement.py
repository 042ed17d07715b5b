# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The handover: the statement that transfers shares to a successor (docs/formats.md).

The successor confirms the transfer with a takeover (takeover_statement.py).

Invariants: a handover names the departing agent and the successor, with all certificates of the successor. It is signed
by the departing agent or, if that agent is lost or a whole group is replaced, by other agents of the group;
successions.py decides when that counts. Each signature is verified with the certificate in the archive record.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated, Any, Union

from ..._base.errors import FormatError
from ..._base.formats import canonical, times
from ..._base.formats.record import MAX_AGENTS
from .codec import Codec, Digest, DigestOrEmpty, Statement, Time, get_codec, since
from .successors import NewGroup, Successor

#: The maximum size of the shares in one statement, in bytes. Any vault accepts it, even after two rounds of base64.
_MAX_BATCH_SIZE = 300_000
#: The allowance for the members of a share other than its message, in bytes.
_SHARE_OVERHEAD = 400


def _load_successor(value: dict[str, Any]) -> Successor | NewGroup:
    """Parse the JSON that names who takes over key shares: a single recovery agent or a new recovery group."""
    kind = NewGroup if "agents" in value else Successor
    return get_codec(kind, 1).load(value)


def _dump_successor(successor: Successor | NewGroup) -> dict[str, Any]:
    """Convert the recovery agent or the new recovery group that takes over key shares to JSON."""
    return get_codec(type(successor), 1).dump(successor)


_SUCCESSOR_CODEC = Codec(dict, load=_load_successor, dump=_dump_successor)


@dataclass(frozen=True)
class HandedShare:
    """A share in a handover.

    Attributes:
        key_id, record, group: The key ID, revision number and group name that the share belongs to.
        message: The share text, encrypted to its recipient.
        message_digest: The digest of the inner message; empty without a post-quantum layer.
    """

    key_id: Digest
    record: int
    group: str
    message: bytes = field(repr=False)
    message_digest: DigestOrEmpty = since(2, "")

    @property
    def digest(self) -> str:
        """The SHA-256 of the encrypted secret share, taken before any second, post-quantum encryption was added.

        The key's archive record identifies the share by this digest.
        """
        return self.message_digest or canonical.hash_bytes(self.message)

    @property
    def group_ref(self) -> tuple[str, int, str]:
        """The key ID, archive record revision number and recovery group name that the key share belongs to."""
        return self.key_id, self.record, self.group


@dataclass(frozen=True)
class Handover(Statement):
    """An agent's signed transfer of shares to a successor or a new group.

    In version 2, the shares have the post-quantum layer. Version 3 is for a new group, with or without the layer.

    Attributes:
        agent_id: The ID of the agent whom the successor replaces or, for a new group, that group's own ID.
        recipient_id: The ID of the agent who receives these shares in order to compute or verify others. Empty if they
            are for the successor, or for an agent of the new group.
    """

    FORMAT = "handover"
    LATEST = 3
    PAYLOAD_TYPE = "application/vnd.keyops.handover.v1+json"

    agent_id: Digest
    successor: Annotated[Union[Successor, NewGroup], _SUCCESSOR_CODEC]  # noqa: UP007  # the codec evaluates it
    recipient_id: DigestOrEmpty
    created: Time
    shares: tuple[HandedShare, ...]
    #: Used only for writing, so that a statement without shares gets the same version as the statements after it.
    is_layered: bool = field(default=False, compare=False, metadata={"stored": False})

    def choose_version(self) -> int:
        """Return the format version: 3 for a new recovery group, 2 with post-quantum encryption, and otherwise 1."""
        if isinstance(self.successor, NewGroup):
            return 3
        if self.is_layered or any(share.message_digest for share in self.shares):
            return 2
        return 1

    def validate(self, version: int) -> None:
        """Raise FormatError if a transfer of key shares contradicts its format version, or its new group is invalid."""
        if version == 2 and not all(share.message_digest for share in self.shares):
            raise FormatError("handover: a share lacks its digest")
        if isinstance(self.successor, NewGroup) != (version == 3):
            raise FormatError("handover: a new group is required in version 3 and forbidden in other versions")
        if not isinstance(self.successor, NewGroup):
            return

        group = self.successor
        agent_ids = {agent.agent_id for agent in group.agents}
        has_duplicates = len(agent_ids) != len(group.agents)
        if has_duplicates or not 1 <= group.threshold <= len(group.agents) <= MAX_AGENTS:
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
    """Sign the transfer of key shares to a new agent or recovery group, and return the DSSE envelopes.

    ``agent_id`` is the ID of the replaced agent, or of the new group. ``recipient_id`` names an agent who receives the
    shares only to compute or verify others. Without shares, there are no envelopes.

    The first envelope is a header without shares. The others hold the shares, in batches of limited size.
    """
    is_layered = any(share.message_digest for share in shares)
    created = times.format_time(times.now())
    header = Handover(agent_id, successor, recipient_id, created, (), is_layered)
    if not shares:
        return []

    envelopes = [header.sign(signing_key)]
    for batch in _split_into_batches(shares):
        handover = replace(header, shares=tuple(batch))
        envelopes.append(handover.sign(signing_key))
    return envelopes


def _split_into_batches(shares: Sequence[HandedShare]) -> Iterator[list[HandedShare]]:
    """Yield encrypted key shares in batches that are small enough for one signed statement."""
    batch: list[HandedShare] = []
    size = 0
    for share in shares:
        if batch and size + len(share.message) > _MAX_BATCH_SIZE:
            yield batch
            batch = []
            size = 0
        batch.append(share)
        size += len(share.message) + _SHARE_OVERHEAD
    if batch:
        yield batch
