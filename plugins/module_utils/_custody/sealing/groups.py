# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the option ``recovery_groups``, and reject groups that could not recover a key.

A mistake in a group would surface years later, after the key is lost. So these rules are checked before sealing:

1. Every name and threshold is valid in a share text, and the threshold is at least ``minimum_threshold``.
2. Every certificate option holds exactly one certificate, which is valid now and has a suitable key type and usage.
3. No person counts twice: no two agents of a group share a key, and no key has more than one purpose (decrypting
   shares, signing approvals, unwrapping keys from tokens).
"""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

from ..._base.errors import FormatError, OptionError, RecoveryGroupError
from ..._base.formats import names
from ..._base.remedies import offer
from ..._pki.keys.identity import key_id_of_certificate
from ..._protocol.common import AgentOption, GroupOption
from . import share_text
from .agent_certificate import check_can_encrypt, check_can_sign, check_can_wrap, check_validity, read_certificate
from .sealed_keys import RecoveryAgent, RecoveryGroup


def parse_groups(
    options: Sequence[GroupOption] | None, minimum_threshold: int, now: datetime.datetime | None
) -> tuple[RecoveryGroup, ...]:
    """Validate the option ``recovery_groups``, and return the groups.

    Args:
        options: The option's value, after validation against option_specs.RECOVERY_GROUPS.
        minimum_threshold: The smallest allowed threshold; 2 unless the user overrides it.
        now: The timezone-aware time at which the certificates must be valid. None accepts expired ones.

    Raises:
        RecoveryGroupError: A group or agent is invalid.
    """
    if not options:
        raise RecoveryGroupError("recovery_groups: at least one group is required to recover the key")
    if minimum_threshold < 1:
        raise RecoveryGroupError("minimum_threshold: must be 1 or more")

    groups = tuple(_parse_group(option, minimum_threshold, now) for option in options)
    name = _find_first_duplicate([group.name for group in groups])
    if name is not None:
        raise RecoveryGroupError(f"recovery_groups: the name {name!r} is used twice; give every group a unique name")
    return groups


def _parse_group(option: GroupOption, minimum_threshold: int, now: datetime.datetime | None) -> RecoveryGroup:
    """Validate and return one recovery group; its certificates must be valid at ``now``, if given."""
    where = f"recovery_groups: group {option['name'][:200]!r}"
    try:
        names.check_name(option["name"], f"{where}: its name")
        _check_size_and_threshold(where, option["threshold"], len(option["agents"]), minimum_threshold)
        agents = tuple(parse_agent(where, agent, now) for agent in option["agents"])
    except (FormatError, OptionError) as error:
        raise RecoveryGroupError(error.cause, error.remedy) from error
    _check_distinct(where, agents)
    get_lost_agents(option)  # rejects unknown names
    return RecoveryGroup(option["name"], option["threshold"], agents)


def list_lost_names(option: Mapping[str, Any]) -> frozenset[str]:
    """Return the names of the current or former agents whose keys are lost, from a recovery group's options."""
    lost = option.get("lost") or ()
    if not isinstance(lost, (list, tuple)):
        lost = str(lost).split(",")
    return frozenset(str(name).strip() for name in lost)


def get_lost_agents(option: Mapping[str, Any]) -> frozenset[str]:
    """Return the names of the agents whose keys are lost and who have no successor, from a recovery group's options.

    Raises:
        RecoveryGroupError: A name is not that of an agent of the group.
    """
    replaced = {str(name) for name in option.get("successors") or ()}
    lost = list_lost_names(option) - replaced
    agents = [str(agent.get("name")) for agent in option.get("agents") or ()]
    unknown = sorted(lost.difference(agents))
    if unknown:
        import difflib  # imported here: few inventories have this mistake

        matches = difflib.get_close_matches(unknown[0], agents, n=1)
        hint = f" (did you mean {matches[0]}?)" if matches else ""
        raise RecoveryGroupError(
            f"recovery_groups: group {option.get('name')!r}: lost: {unknown[0]!r} is not an agent of the group"
            f"{hint}; correct the name, or name their successor in successors"
        )
    return lost


def require_quorum(options: Sequence[GroupOption]) -> None:
    """Raise RecoveryGroupError if so many agents are lost that no recovery group could recover a new key."""
    if all(len(option["agents"]) - len(get_lost_agents(option)) < option["threshold"] for option in options):
        remedy = offer("enrol new agents to replace the lost ones", "replace_agent")
        raise RecoveryGroupError(
            "recovery_groups: so many agents are lost that no group has a quorum, and nobody could recover these keys",
            remedy + ", and run again",
        )


def _check_size_and_threshold(where: str, threshold: int, count: int, minimum_threshold: int) -> None:
    """Raise RecoveryGroupError unless a recovery group's number of agents and threshold are valid."""
    if not 1 <= count <= share_text.MAX_AGENTS:
        raise RecoveryGroupError(f"{where}: has {count} agents; it must have 1 to {share_text.MAX_AGENTS}")
    if threshold < 1:
        raise RecoveryGroupError(f"{where}: threshold is {threshold}; it must be 1 or more")
    if threshold > count:
        raise RecoveryGroupError(
            f"{where}: threshold is {threshold} with only {count} agents, so no key could be recovered; lower the "
            "threshold or add agents"
        )
    if threshold < minimum_threshold:
        raise RecoveryGroupError(
            f"{where}: threshold is {threshold}, but the minimum is {minimum_threshold}; raise the threshold or, if "
            f"so few agents should be able to recover keys, set minimum_threshold: {threshold}"
        )


def parse_agent(where: str, option: AgentOption, now: datetime.datetime | None) -> RecoveryAgent:
    """Validate the name and certificates of a recovery agent, and return the agent. ``where`` prefixes error messages.

    Raises:
        FormatError, OptionError: The name or a certificate is invalid.
    """
    where = f"{where}, agent {option['name'][:200]!r}"
    names.check_name(option["name"], f"{where}: its name")
    agent = _read_agent(
        where,
        option["name"],
        option["encryption_certificate"],
        option["signing_certificate"],
        option.get("wrapping_certificate"),
    )
    certificates = {
        "encryption_certificate": agent.encryption_certificate,
        "signing_certificate": agent.signing_certificate,
        "wrapping_certificate": agent.wrapping_certificate,
    }
    for member, certificate in certificates.items():
        if now and certificate:
            check_validity(certificate, f"{where}: {member}", now, of_agent=True)
    return agent


@lru_cache(maxsize=256)  # each operation of a task validates the same few agents; nothing cached is secret
def _read_agent(
    where: str, name: str, encryption_pem: str, signing_pem: str, wrapping_pem: str | None
) -> RecoveryAgent:
    """Validate all that does not depend on the time, and return the agent."""
    encryption_option = f"{where}: encryption_certificate"
    signing_option = f"{where}: signing_certificate"
    encryption = read_certificate(encryption_pem, encryption_option, None)
    signing = read_certificate(signing_pem, signing_option, None)
    check_can_encrypt(encryption, encryption_option)
    check_can_sign(signing, signing_option)
    return RecoveryAgent(
        name=name,
        agent_id=key_id_of_certificate(encryption),
        signer_id=key_id_of_certificate(signing),
        encryption_certificate=encryption,
        signing_certificate=signing,
        wrapping_certificate=_read_wrapping_certificate(wrapping_pem, f"{where}: wrapping_certificate"),
    )


def _read_wrapping_certificate(pem: str | None, option: str) -> bytes:
    """Validate and return the DER certificate to which tokens wrap keys for an agent; empty if there is none."""
    if not pem:
        return b""
    certificate = read_certificate(pem, option, None)
    check_can_wrap(certificate, option)
    return certificate


def require_wrapping_certificates(groups: tuple[RecoveryGroup, ...]) -> None:
    """Raise RecoveryGroupError unless every agent has a wrapping certificate, which keys on tokens need."""
    for group in groups:
        missing = [agent.name for agent in group.agents if not agent.wrapping_certificate]
        if missing:
            raise RecoveryGroupError(
                f"recovery_groups: group {group.name!r}: archiving a key from a token requires a wrapping_certificate "
                f"(RSA), which is missing for {', '.join(map(repr, missing))}; "
                "have them add one with keyops-agent enrol"
            )


def _check_distinct(where: str, agents: tuple[RecoveryAgent, ...]) -> None:
    """Raise RecoveryGroupError if two agents share a name or a key, or a key has two purposes."""
    name = _find_first_duplicate([agent.name for agent in agents])
    if name is not None:
        raise RecoveryGroupError(f"{where}: two agents are called {name!r}; give every agent a unique name")

    for purpose, id_field in (("encryption", "agent_id"), ("signing", "signer_id")):
        key_id = _find_first_duplicate([getattr(agent, id_field) for agent in agents])
        if key_id is not None:
            holders = " and ".join(repr(agent.name) for agent in agents if getattr(agent, id_field) == key_id)
            raise RecoveryGroupError(
                f"{where}: the agents {holders} have the same {purpose} key, so one person could count twice; every "
                f"agent needs their own {purpose} key"
            )

    signers = {agent.signer_id: agent.name for agent in agents}
    for agent in agents:
        if agent.agent_id in signers:
            raise RecoveryGroupError(
                f"{where}, agent {agent.name!r}: the encryption key is also the signing key of agent "
                f"{signers[agent.agent_id]!r}; use a separate key for each purpose"
            )
    _check_dedicated_wrapping_keys(where, agents)


def _check_dedicated_wrapping_keys(where: str, agents: tuple[RecoveryAgent, ...]) -> None:
    """Raise RecoveryGroupError if an agent's RSA key for unwrapping token keys is also another of the agents' keys.

    It must have no other use, because it decrypts unauthenticated input.
    """
    used_ids = set()
    for agent in agents:
        used_ids.add(agent.agent_id)
        used_ids.add(agent.signer_id)

    for agent in agents:
        if agent.wrapping_certificate:
            key_id = key_id_of_certificate(agent.wrapping_certificate)
            if key_id in used_ids:
                raise RecoveryGroupError(
                    f"{where}, agent {agent.name!r}: the wrapping key is also used as another agent key; every agent "
                    "needs a dedicated wrapping key"
                )
            used_ids.add(key_id)


def _find_first_duplicate(items: list[str]) -> str | None:
    for index, item in enumerate(items):
        if item in items[:index]:
            return item
    return None
