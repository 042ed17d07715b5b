# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the options that name the successor of an agent, or the new group that replaces a whole recovery group."""

from __future__ import annotations

from ..._base.errors import FormatError, OptionError, RecoveryGroupError
from ..._pki.statements.successors import NewGroup, Successor
from ..._protocol.common import AgentOption, GroupOption
from ..._protocol.share_repair import ChangeOptions
from ..sealing.groups import parse_agent, parse_groups
from ..sealing.sealed_keys import RecoveryGroup
from .successions import build_new_group


def parse_change(params: ChangeOptions) -> tuple[Successor | NewGroup, dict[str, bytes]]:
    """Parse the options that name a lost recovery agent's successor, or a whole new recovery group.

    Returns:
        The successor or new group, and their ML-KEM certificates (DER) by agent ID.

    Raises:
        OptionError, RecoveryGroupError: An option is missing or invalid.
        MissingLibrary: An agent has an ML-KEM certificate, but this machine does not support ML-KEM.
    """
    if params["new_group"] is not None:
        if params["lost"] is not None or params["successor"] is not None:
            raise OptionError("new_group: replaces the whole group; leave out lost and successor")
        return parse_new_group(params["new_group"], params["prover"], params["minimum_threshold"])

    if params["lost"] is None or params["successor"] is None:
        raise OptionError("name lost and successor to replace an agent, or new_group and prover to replace a group")
    successor = parse_successor(params["successor"])
    kem_certificate = parse_kem_certificate(params["successor"])
    if not kem_certificate:
        return successor, {}
    return successor, {successor.agent_id: kem_certificate}


def parse_new_group(
    new_group: GroupOption, prover: str | None, minimum_threshold: int
) -> tuple[NewGroup, dict[str, bytes]]:
    """Parse the option ``new_group``; return that recovery group and its agents' DER ML-KEM certificates by agent ID.

    Args:
        prover: The name of the new agent who verifies the new secret shares.
    """
    try:
        (group,) = parse_groups([new_group], minimum_threshold, None)
    except RecoveryGroupError as error:
        raise RecoveryGroupError(f"new_group: {error.cause}", error.remedy) from error
    prover_id = _get_prover_id(group, prover)

    agent_options = {agent["name"]: agent for agent in new_group["agents"]}
    kem_certificates = {}
    for agent in group.agents:
        certificate = parse_kem_certificate(agent_options[agent.name])
        if certificate:
            kem_certificates[agent.agent_id] = certificate
    return build_new_group(group, prover_id, kem_certificates.get(prover_id, b"")), kem_certificates


def _get_prover_id(group: RecoveryGroup, prover: str | None) -> str:
    """Return the ID of the agent named ``prover``, who verifies new secret shares; or raise OptionError."""
    for agent in group.agents:
        if agent.name == prover:
            return agent.agent_id
    names = ", ".join(agent.name for agent in group.agents)
    raise OptionError(f"prover: must be an agent of new_group ({names}), not {prover!r}")


def parse_kem_certificate(option: AgentOption) -> bytes:
    """Return an agent's ML-KEM certificate as DER, or empty bytes if the option has none.

    Raises:
        OptionError: The value is not a suitable ML-KEM certificate.
        MissingLibrary: This machine does not support ML-KEM.
    """
    return _read_kem_certificate(option.get("post_quantum_certificate"), "successor: post_quantum_certificate")


def parse_recipient_certificate(params: ChangeOptions) -> bytes:
    """Return the ML-KEM certificate of the agent who combines the shares as DER, or empty bytes if none is given."""
    return _read_kem_certificate(params["recipient_post_quantum_certificate"], "recipient_post_quantum_certificate")


def _read_kem_certificate(certificate: str | None, option: str) -> bytes:
    if not certificate:
        return b""
    # Imported lazily, because many agents have no post-quantum key.
    from ..sealing import post_quantum_keys, post_quantum_layer

    post_quantum_keys.import_library()
    return post_quantum_layer.read_certificate(certificate, option, None)


def parse_successor(option: AgentOption) -> Successor:
    """Parse the option ``successor``: the name and certificates of the recovery agent who replaces another.

    The certificates must be suitable, but may have expired.

    Raises:
        OptionError: A certificate is not suitable.
    """
    try:
        agent = parse_agent("successor", option, None)
    except FormatError as error:
        raise OptionError(str(error)) from error
    return Successor(agent.name, agent.encryption_certificate, agent.signing_certificate, agent.wrapping_certificate)
