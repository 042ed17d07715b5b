# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the vault has about keys and a request, fetched in bulk for a machine that verifies all of it itself."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import RecordsAndShares
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.approvals import RelayedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions, stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    destroyed_archives,
    freezes,
    records,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import Walked
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Approvals of one agent for one key and request that are read: each mends the one before.
MOST_APPROVALS = 16
_LIFTING = "If the evidence is wrong, a quorum of its agents can unfreeze the key (freeze_lift)"


@dataclass(frozen=True)
class VaultContents:
    """Everything that the vault has about some keys and a request.

    Attributes:
        keys: by key ID, as a relay carries them.
        revisions: by key ID, as they were read.
    """

    keys: dict[str, RelayedKey]
    revisions: Walked

    @property
    def problems(self) -> tuple[str, ...]:
        """A sentence for every object among the records that is none, and was therefore not handed on."""
        return describe_problems(self.revisions.values())


def read(
    vault: Vault, request_id: str, key_ids: list[str], for_agent: str | None, envelope: bytes | None = None
) -> VaultContents:
    """What a machine needs to know of these keys and this request.

    Args:
        for_agent: name of the agent whose shares are fetched; None: sealed keys are fetched instead.
        envelope: the request, if the caller has read it already.
    """
    path = paths.request(request_id)
    stored_requests.require_standing(vault, envelope or vault.read([path]).get(path))
    walked = records.walk(vault, key_ids)
    frozen = freezes.find_frozen(vault, key_ids, walked)
    # Of a key whose freezes are lifted for some revisions, the others stay shut.
    usable = {
        key_id: freezes.list_usable(series, frozen.get(key_id)) or freezes.list_usable(series, None)
        for key_id, series in walked.items()
    }
    retired = {} if for_agent else _find_retired(vault, walked)
    voters = {key_id: freezes.agents_of(revisions) - retired.get(key_id, set()) for key_id, revisions in usable.items()}
    approvals = _read_approvals(vault, request_id, voters)
    shares = read_shares(vault, usable, for_agent) if for_agent else {}
    sealed = {} if for_agent else _read_sealed_keys(vault, usable)
    # A restored backup may bring back a destroyed key together with an open request for it.
    destroyed_archives.refuse(decisions.find_condemned(vault, [key_id for key_id in sealed if sealed[key_id]]))
    contents: dict[str, RelayedKey] = {
        key_id: {
            "records": encode_records(revisions),
            "approvals": approvals.get(key_id, {}),
            "frozen": explain_freeze(frozen.get(key_id)),
            "shares": shares.get(key_id, {}),
            "sealed": sealed.get(key_id, {}),
        }
        for key_id, revisions in usable.items()
    }
    return VaultContents(contents, walked)


def _find_retired(vault: Vault, walked: Walked) -> dict[str, set[str]]:
    """By key ID, the former agents whose shares were destroyed. What they approved before is not relayed."""
    valid = {key_id: records.list_valid(series) for key_id, series in walked.items()}
    superseded = current_revisions.find_superseded(vault, valid)
    former: dict[tuple[str, str], set[str]] = {}
    for key_id, revisions in valid.items():
        present = freezes.agents_of([item for item in revisions if item.number not in superseded[key_id]])
        for agent in (agent for agent in records.list_agents(revisions) if agent.agent_id not in present):
            former.setdefault((key_id, agent.agent_id), set()).add(paths.share(agent.agent_id, agent.share))
    try:
        stored = stored_shares.find(vault, set[str]().union(*former.values())) if former else frozenset()
    except VaultForbidden:
        return {}  # the warning about a former quorum remains
    retired: dict[str, set[str]] = {}
    for (key_id, agent_id), shares in former.items():
        if stored.isdisjoint(shares):
            retired.setdefault(key_id, set()).add(agent_id)
    return retired


def read_for_agent(vault: Vault, wanted: Sound, agent: str) -> dict[str, RecordsAndShares]:
    """By key ID, these revisions and the shares of the agent with this name or ID."""
    shares = read_shares(vault, wanted, agent)
    return {key_id: {"records": encode_records(wanted[key_id]), "shares": shares.get(key_id, {})} for key_id in wanted}


def encode_records(revisions: Iterable[Record]) -> list[str]:
    """As a relay carries them."""
    return [canonical.encode(record.dump(revision)) for revision in revisions]


def describe_problems(walked: Iterable[Iterable[records.RevisionOrProblem]]) -> tuple[str, ...]:
    """A sentence for every object among these records that is none."""
    return tuple(item.warning for series in walked for item in series if isinstance(item, records.RecordProblem))


def explain_freeze(freeze: freezes.Frozen | None) -> str | None:
    """Why a key may not be given back, or None when nothing forbids it."""
    return None if freeze is None or freeze.lifted_for else f"{freeze.reason}. {_LIFTING}"


def _read_sealed_keys(vault: Vault, usable: Mapping[str, list[Record]]) -> dict[str, dict[str, str]]:
    """By key ID, the sealed keys of its revisions by their digests, in one bulk read."""
    digests = {key_id: [revision.sealed_key for revision in revisions] for key_id, revisions in usable.items()}
    sealed = _fetch(vault, [paths.sealed_key(digest) for named in digests.values() for digest in named])
    return {
        key_id: {digest: sealed[digest] for digest in named if digest in sealed} for key_id, named in digests.items()
    }


def read_shares(vault: Vault, usable: dict[str, list[Record]], agent_name: str) -> dict[str, dict[str, str]]:
    """The agent's shares by key ID. A key whose shares were for another certificate of the agent has none.

    Raises:
        VaultForbidden: when there are shares of some keys, and none of any may be read.
    """
    fetched: dict[str, dict[str, str]] = {}
    refusals: list[VaultForbidden] = []
    for key_id, revisions in usable.items():
        try:
            fetched[key_id] = _fetch_shares(vault, revisions, agent_name)
        except VaultForbidden as error:
            refusals.append(error)
    if refusals and not any(fetched.values()):
        raise refusals[0]
    return fetched


def _fetch_shares(vault: Vault, revisions: list[Record], agent_name: str) -> dict[str, str]:
    """The shares of all agents of this name or ID whose shares this credential may read.

    The same name may stand for another agent in another group, or for the certificate that this one had before; a vault
    server gives each agent ID its own shares only.

    Raises:
        VaultForbidden: when there are shares, and none of them may be read.
    """
    by_agent: dict[str, list[str]] = {}
    for agent in (agent for revision in revisions for group in revision.groups for agent in group.agents):
        if agent_name in (agent.name, agent.agent_id):
            by_agent.setdefault(agent.agent_id, []).append(paths.share(agent.agent_id, agent.share))
    fetched: dict[str, str] = {}
    refusals: list[VaultForbidden] = []
    for names in by_agent.values():
        try:
            fetched.update(_fetch(vault, names))
        except VaultForbidden as error:
            refusals.append(error)
    if refusals and len(refusals) == len(by_agent):
        raise refusals[0]
    return fetched


def _fetch(vault: Vault, names: list[str]) -> dict[str, str]:
    return {
        path.rsplit("/", 1)[1]: canonical.encode(content) for path, content in stored_shares.read(vault, names).items()
    }


def _read_approvals(vault: Vault, request_id: str, agents: dict[str, set[str]]) -> dict[str, dict[str, list[str]]]:
    """Per key ID and agent ID the approvals, oldest first, in one bulk read."""
    wanted = {
        paths.approval(request_id, key_id, agent_id, number): (key_id, agent_id)
        for key_id, ids in agents.items()
        for agent_id in ids
        for number in range(1, MOST_APPROVALS + 1)
    }
    content = vault.read(wanted)
    approvals: dict[str, dict[str, list[str]]] = {}
    for path, (key_id, agent_id) in wanted.items():
        if path in content:
            approvals.setdefault(key_id, {}).setdefault(agent_id, []).append(canonical.encode(content[path]))
    return approvals


def create_approval(vault: Vault, request_id: str, key_id: str, agent_id: str, envelope: bytes) -> None:
    """Put an approval into the first free place of its agent.

    Raises:
        FormatError: there is none left.
    """
    for number in range(1, MOST_APPROVALS + 1):
        if vault.create({paths.approval(request_id, key_id, agent_id, number): envelope}):
            return
    raise FormatError(
        f"the vault already has {MOST_APPROVALS} approvals by this agent for key {key_id[:16]}..., none of them valid; "
        "create a new request"
    )
