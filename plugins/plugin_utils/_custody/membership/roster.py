# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the current recovery agents: those of the inventory, with their latest proofs of share decryption.

An agent is identified by their encryption and signing keys, not by their name.
"""

from __future__ import annotations

import datetime
import functools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._base import option_specs
from ....module_utils._base.errors import FormatError, OptionError
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._custody.sealing import agent_certificate, groups
from ....module_utils._pki.keys import identity, public_keys
from ....module_utils._pki.statements.proof_statement import Proof
from ..._state.ledger import agent_standing
from ..._state.ledger.agent_standing import AgentState
from ..._state.vault.contract import Vault

_DEFAULT_THRESHOLD = option_specs.RECOVERY_GROUPS["recovery_groups"]["options"]["threshold"]["default"]


@dataclass(frozen=True)
class Agent:
    """One current recovery agent.

    Attributes:
        signer_id: The key ID of the agent's signing key.
        groups: The names of the recovery groups that list the agent.
        expires: The earlier expiry of the agent's encryption and signing certificates.
        proof: The agent's latest proof, passed or failed.
        is_proven: Whether that proof passed and is recent, and the agent is neither lost nor absent.
        absence: The state in the vault's absence note (absences.py), unless the agent's proof cancels it.
    """

    name: str
    agent_id: str
    signer_id: str
    signing_certificate: bytes = field(repr=False)
    groups: tuple[str, ...]
    expires: datetime.datetime
    is_lost: bool = False
    proof: Proof | None = None
    is_proven: bool = False
    absence: str | None = None

    @property
    def can_approve(self) -> bool:
        """Whether the recovery agent's keys presumably work.

        They must not be reported as lost, nor have failed the latest test of decrypting the agent's secret shares.
        """
        if self.is_lost:
            return False
        return self.proof is None or not self.proof.failed


class Roster:
    """The current recovery agents. ``problems`` has a message for each agent whose certificates cannot be read."""

    def __init__(
        self,
        agents: Iterable[Agent] = (),
        problems: Iterable[str] = (),
        recovery_groups: Sequence[Mapping[str, Any]] = (),
    ) -> None:
        """Index the current recovery agents by their keys.

        Args:
            problems: A message for each agent whose certificates cannot be read.
            recovery_groups: The option of that name, which has the thresholds and the names of lost agents.
        """
        self._recovery_groups = recovery_groups
        self._lost_names = frozenset(_list_lost_names(recovery_groups))
        self.agents = tuple(agents)
        self.problems = tuple(dict.fromkeys(problems))
        self.agent_ids = frozenset(agent.agent_id for agent in self.agents)
        group_names: set[str] = set()
        for agent in self.agents:
            group_names.update(agent.groups)
        self.group_names = frozenset(group_names)
        self._by_keys = {(agent.agent_id, agent.signer_id): agent for agent in self.agents}

    def find(self, recorded: RecordedAgent) -> Agent | None:
        """Return the current recovery agent with the encryption and signing keys that a record lists, or None."""
        return self._by_keys.get((recorded.agent_id, _read_key_id(recorded.signing_certificate)))

    def is_lost(self, group_name: str, recorded: RecordedAgent) -> bool:
        """Return whether a current or former agent is reported as lost, or has last failed to decrypt their shares."""
        agent = self.find(recorded)
        if agent is not None:
            return not agent.can_approve
        return (group_name, recorded.name) in self._lost_names

    def is_reported_lost(self, group_name: str, recorded: RecordedAgent) -> bool:
        """Return whether the inventory itself reports a recovery agent as lost.

        A failed test of decrypting their secret shares does not count here, because a forged record can cause one.
        """
        agent = self.find(recorded)
        if agent is not None:
            return agent.is_lost
        return self.is_lost(group_name, recorded)

    def meets_threshold(self, group: RecordedGroup) -> bool:
        """Return whether an archive record's recovery group has at least the inventory's threshold for its name."""
        for option in self._recovery_groups:
            if str(option.get("name")) != group.name:
                continue
            if int(option.get("threshold") or _DEFAULT_THRESHOLD) <= group.threshold:
                return True
        return False

    def treat_absent_as_lost(self) -> Roster:
        """Return a copy of the list of recovery agents in which those whom the vault records as absent count as lost.

        Absent means recorded as lost, as departed, or as unable to decrypt their secret shares.
        """
        agents = []
        for agent in self.agents:
            if agent.absence:
                agents.append(replace(agent, is_lost=True))
            else:
                agents.append(agent)
        return Roster(agents, self.problems, self._recovery_groups)


def read_roster(
    vault: Vault, recovery_groups: Sequence[Mapping[str, Any]], archived: Iterable[Sequence[Record]] = ()
) -> Roster:
    """Return the agents of ``recovery_groups``, with what the vault records about their availability.

    That is each agent's latest test of decrypting their secret shares, and whether they are recorded as absent. Expired
    certificates and repeated groups are accepted.

    Args:
        archived: The revisions of each key's archive record. Without groups, the agents of the latest ones are used.

    Raises:
        RecoveryGroupError: ``lost`` names an agent who is not in the group.
    """
    listed = build_roster(recovery_groups, archived)
    states = agent_standing.read(vault, {agent.agent_id: agent.signing_certificate for agent in listed.agents})
    agents = [_add_vault_state(agent, states[agent.agent_id]) for agent in listed.agents]
    return Roster(agents, listed.problems, recovery_groups)


def build_roster(recovery_groups: Sequence[Mapping[str, Any]], archived: Iterable[Sequence[Record]] = ()) -> Roster:
    """Return the agents of ``recovery_groups``, or else of each key's latest archive record, without reading the vault.

    An agent who is listed several times with the same keys is returned once, with all their groups.
    """
    problems: list[str] = []
    source = _iter_inventory_agents(recovery_groups, problems) if recovery_groups else _iter_recorded_agents(archived)
    listed = list(source)

    lost_ids = {agent.agent_id for agent in listed if agent.is_lost}
    merged: dict[tuple[str, str], Agent] = {}
    for agent in listed:
        key_ids = (agent.agent_id, agent.signer_id)
        first = merged.get(key_ids, agent)
        distinct_groups = dict.fromkeys(first.groups + agent.groups)
        merged[key_ids] = replace(
            first,
            groups=tuple(distinct_groups),
            expires=max(first.expires, agent.expires),
            is_lost=agent.agent_id in lost_ids,
        )
    return Roster(merged.values(), problems, recovery_groups)


def _list_lost_names(recovery_groups: Sequence[Mapping[str, Any]]) -> Iterator[tuple[str, str]]:
    """Yield the group name and agent name for each recovery agent whom a group's option ``lost`` reports as lost."""
    for group in recovery_groups:
        for name in groups.list_lost_names(group):
            yield str(group.get("name")), name


def _add_vault_state(agent: Agent, state: AgentState) -> Agent:
    return replace(agent, proof=state.proof, is_proven=state.is_proven and not agent.is_lost, absence=state.absence)


def _iter_inventory_agents(recovery_groups: Sequence[Mapping[str, Any]], problems: list[str]) -> Iterator[Agent]:
    """Yield the agents of ``recovery_groups``. Skip any with an unreadable certificate, and add it to ``problems``."""
    for group in recovery_groups:
        lost_names = groups.get_lost_agents(group)
        for option in group.get("agents") or ():
            name = str(option.get("name"))
            group_name = str(group.get("name"))
            try:
                agent = _parse_agent(
                    name, group_name, str(option.get("encryption_certificate")), str(option.get("signing_certificate"))
                )
            except OptionError as error:
                problems.append(f"{error}. This agent is not counted")
                continue
            yield replace(agent, is_lost=name in lost_names)


@functools.lru_cache(maxsize=256)  # each operation of a task builds the roster again
def _parse_agent(name: str, group_name: str, encryption_pem: str, signing_pem: str) -> Agent:
    """Return an agent of the inventory, even if a certificate has expired. Raise OptionError if one is unreadable."""
    where = f"recovery_groups: group {group_name!r}, agent {name!r}"
    encryption = agent_certificate.read_certificate(encryption_pem, f"{where}: encryption_certificate", None)
    signing = agent_certificate.read_certificate(signing_pem, f"{where}: signing_certificate", None)
    return _build_agent(name, group_name, encryption, signing)


def _iter_recorded_agents(archived: Iterable[Sequence[Record]]) -> Iterator[Agent]:
    """Yield the recovery agents in each key's latest archive record, once per recovery group.

    Agents whose signing certificate is unusable are skipped.
    """
    distinct: dict[tuple[str, str, bytes, bytes], None] = {}  # an ordered set
    for revisions in archived:
        if not revisions:
            continue
        for group in revisions[-1].groups:
            for recorded in group.agents:
                entry = (recorded.name, group.name, recorded.encryption_certificate, recorded.signing_certificate)
                distinct[entry] = None

    for name, group_name, encryption_certificate, signing_certificate in distinct:
        agent = _build_agent(name, group_name, encryption_certificate, signing_certificate)
        if agent.signer_id:
            yield agent


def _build_agent(name: str, group_name: str, encryption_certificate: bytes, signing_certificate: bytes) -> Agent:
    """Return an agent of one recovery group, with the key IDs and the expiry taken from their DER certificates."""
    expires = min(read_not_after(encryption_certificate), read_not_after(signing_certificate))
    return Agent(
        name=name,
        agent_id=_read_key_id(encryption_certificate),
        signer_id=_read_key_id(signing_certificate),
        signing_certificate=signing_certificate,
        groups=(group_name,),
        expires=expires,
    )


@functools.lru_cache(maxsize=1024)  # every record names the same few agents
def _read_key_id(certificate: bytes) -> str:
    """Return a certificate's key ID, or an empty string, which matches no agent, if its public key cannot be loaded."""
    try:
        public_keys.load_from_certificate(certificate)
        return identity.key_id_of_certificate(certificate)
    except FormatError:
        return ""


def read_not_after(der: bytes) -> datetime.datetime:
    """Return when a certificate expires. A certificate that cannot be read counts as having expired in 1970."""
    try:
        with x509_loading.translate_errors():
            return agent_certificate.get_validity_time(x509_loading.load_certificate(der), "not_valid_after")
    except FormatError:
        return datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
