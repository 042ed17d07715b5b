# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The successor of an agent, or of a whole recovery group, with all certificates (docs/formats.md)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cached_property

from ..._base.formats import canonical
from ..._base.formats.record import RecordedAgent, RecordedGroup
from ..keys.identity import key_id_of_certificate
from .codec import Digest, Label


@dataclass(frozen=True)
class Successor:
    """An agent who replaces another. The certificates are DER, and the wrapping certificate may be empty."""

    name: Label
    encryption_certificate: bytes = field(repr=False)
    signing_certificate: bytes = field(repr=False)
    wrapping_certificate: bytes = field(default=b"", repr=False)

    @cached_property
    def agent_id(self) -> str:
        """The new recovery agent's ID: the key ID of their encryption certificate."""
        return key_id_of_certificate(self.encryption_certificate)

    def matches_agent(self, agent: RecordedAgent) -> bool:
        """Return whether a recovery agent in an archive record has this new agent's name and certificates.

        The record may omit the wrapping certificate, which only keys from tokens need.
        """
        return (
            agent.name == self.name
            and agent.encryption_certificate == self.encryption_certificate
            and agent.signing_certificate == self.signing_certificate
            and agent.wrapping_certificate in (b"", self.wrapping_certificate)
        )


@dataclass(frozen=True)
class NewGroup:
    """The agents who replace a recovery group, with their own threshold.

    Attributes:
        name: The name of both the new and the replaced group.
        agents: The agents, in the order of their shares.
        prover_id: The ID of the agent whose machine verifies the new shares.
        prover_layer: That agent's DER ML-KEM certificate, if any. The other agents release their shares to it.
    """

    name: Label
    threshold: int
    agents: tuple[Successor, ...]
    prover_id: Digest
    prover_layer: bytes = field(default=b"", repr=False)

    @cached_property
    def agent_id(self) -> str:
        """The ID of the new recovery group, which signed statements use in place of a single new agent's ID."""
        return compute_group_id(self.name, self.threshold, (agent.agent_id for agent in self.agents))

    @cached_property
    def prover(self) -> Successor:
        """The agent of the new recovery group whose machine verifies the group's new key shares."""
        return next(agent for agent in self.agents if agent.agent_id == self.prover_id)

    def matches_group(self, group: RecordedGroup) -> bool:
        """Return whether a recovery group in an archive record has this group's name, threshold and agents.

        The order of the agents does not matter.
        """
        if group.name != self.name or group.threshold != self.threshold or len(group.agents) != len(self.agents):
            return False

        successors = {agent.name: agent for agent in self.agents}
        for agent in group.agents:
            successor = successors.get(agent.name)
            if successor is None or not successor.matches_agent(agent):
                return False
        return True


def compute_group_id(name: str, threshold: int, agent_ids: Iterable[str]) -> str:
    """Return the ID of a recovery group: the SHA-256 of its name, its threshold and its agents' sorted IDs.

    People compare this ID, and the signed messages about a change of the group are looked up by it.
    """
    value = {"name": name, "threshold": threshold, "agents": sorted(agent_ids)}
    return canonical.hash_bytes(canonical.dumps(value))
