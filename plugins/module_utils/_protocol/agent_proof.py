# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of agent_proof."""

from __future__ import annotations

from typing import TypedDict, final

from .agent_keys import AgentKeyOptions, RecordsAndShares
from .challenge import Challenge
from .step import Step


class SampleOptions(TypedDict):
    """The options other than the agent's keys."""

    sample: int


class Options(AgentKeyOptions, SampleOptions):
    """The step's options."""


class FailRequest(TypedDict):
    """The facts that the agent needs to sign a failed proof with the signing key alone."""

    #: The number of revisions that name the agent.
    shares: int
    #: By agent ID, the IDs of the signing keys that the records name.
    signers: dict[str, list[str]]


class ProveRequest(FailRequest):
    """The challenges for the encryption key by agent ID, and the sampled records and shares by key ID."""

    challenges: dict[str, Challenge]
    keys: dict[str, RecordsAndShares]


@final
class SignedProof(TypedDict):
    """The answer to the challenge, and the signed proof in base64."""

    agent_id: str
    answer: str
    proof: str


@final
class MissingKey(TypedDict):
    """The error message if the shares have a post-quantum layer and the agent has no key for it."""

    missing_key: str


class Row(TypedDict):
    """One share that the agent has tried to decrypt."""

    key_id: str
    record: int
    group: str
    problem: str | None


PROVE: Step[ProveRequest, SignedProof | MissingKey, Row] = Step("prove")
#: The reply has the failed proofs in base64, by agent ID.
FAIL: Step[FailRequest, dict[str, str], None] = Step("fail")
