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
    if not envelope:
        envelope = vault.read([path]).get(path)
    stored_requests.require_standing(vault, envelope)

    all_revisions = records.walk(vault, key_ids)
    frozen = freezes.find_frozen(vault, key_ids, all_revisions)
    usable = {}
    for key_id, series in all_revisions.items():
        # If a key is unfrozen for only some revisions, the others are withheld. If it is frozen for all, they are all
        # sent with the reason for the freeze.
        usable[key_id] = freezes.list_usable(series, frozen.get(key_id))
        if not usable[key_id]:
            usable[key_id] = freezes.list_usable(series, None)

    retired = {} if for_agent else _find_retired(vault, all_revisions)
    voters = {}
    for key_id, revisions in usable.items():
        voters[key_id] = freezes.agents_of(revisions) - retired.get(key_id, set())
    approvals = _read_approvals(vault, request_id, voters)

    if for_agent:
        shares = read_shares(vault, usable, for_agent)
        sealed = {}
    else:
        shares = {}
        sealed = _read_sealed_keys(vault, usable)
    # A restored backup may bring back a destroyed key together with a pending recovery request for it.
    recoverable_ids = [key_id for key_id in sealed if sealed[key_id]]
    destroyed_archives.refuse(decisions.find_condemned(vault, recoverable_ids))

    relayed: dict[str, RelayedKey] = {}
    for key_id, revisions in usable.items():
        relayed[key_id] = {
            "records": encode_records(revisions),
            "approvals": approvals.get(key_id, {}),
            "frozen": explain_freeze(frozen.get(key_id)),
            "shares": shares.get(key_id, {}),
            "sealed": sealed.get(key_id, {}),
        }
    return VaultContents(relayed, all_revisions)


def _find_retired(vault: Vault, all_revisions: Walked) -> dict[str, set[str]]:
    """By key ID, the former agents whose shares were destroyed. What they approved before is not relayed."""
    valid = {key_id: records.list_valid(series) for key_id, series in all_revisions.items()}
    superseded = current_revisions.find_superseded(vault, valid)

    # The paths of the former agents' shares, by key ID and agent ID.
    former_shares: dict[tuple[str, str], set[str]] = {}
    all_paths = set()
    for key_id, revisions in valid.items():
        current = [revision for revision in revisions if revision.number not in superseded[key_id]]
        current_agents = freezes.agents_of(current)
        for agent in records.list_agents(revisions):
            if agent.agent_id not in current_agents:
                path = paths.share(agent.agent_id, agent.share)
                former_shares.setdefault((key_id, agent.agent_id), set()).add(path)
                all_paths.add(path)
    if not former_shares:
        return {}

    try:
        stored = stored_shares.find(vault, all_paths)
    except VaultForbidden:
        return {}  # a recovery by former agents still causes a warning

    retired: dict[str, set[str]] = {}
    for (key_id, agent_id), share_paths in former_shares.items():
        if stored.isdisjoint(share_paths):
            retired.setdefault(key_id, set()).add(agent_id)
    return retired


def read_for_agent(vault: Vault, revisions_by_key: Sound, agent: str) -> dict[str, RecordsAndShares]:
    """By key ID, these revisions and the shares of the agent with this name or ID."""
    shares = read_shares(vault, revisions_by_key, agent)
    relayed: dict[str, RecordsAndShares] = {}
    for key_id, revisions in revisions_by_key.items():
        relayed[key_id] = {"records": encode_records(revisions), "shares": shares.get(key_id, {})}
    return relayed


def encode_records(revisions: Iterable[Record]) -> list[str]:
    """As a relay carries them."""
    return [canonical.encode(record.dump(revision)) for revision in revisions]


def describe_problems(revision_series: Iterable[Iterable[records.RevisionOrProblem]]) -> tuple[str, ...]:
    """A sentence for every object among these records that is none."""
    warnings = []
    for series in revision_series:
        for item in series:
            if isinstance(item, records.RecordProblem):
                warnings.append(item.warning)
    return tuple(warnings)


def explain_freeze(freeze: freezes.Frozen | None) -> str | None:
    """Why a key may not be given back, or None when nothing forbids it."""
    if freeze is None or freeze.lifted_for:
        return None
    return f"{freeze.reason}. {_LIFTING}"


def _read_sealed_keys(vault: Vault, usable: Mapping[str, list[Record]]) -> dict[str, dict[str, str]]:
    """By key ID, the sealed keys of its revisions by their digests, in one bulk read."""
    sealed_paths: list[str] = []
    for revisions in usable.values():
        sealed_paths.extend(paths.sealed_key(revision.sealed_key) for revision in revisions)
    fetched = _fetch(vault, sealed_paths)

    sealed_keys: dict[str, dict[str, str]] = {}
    for key_id, revisions in usable.items():
        sealed_keys[key_id] = {}
        for revision in revisions:
            if revision.sealed_key in fetched:
                sealed_keys[key_id][revision.sealed_key] = fetched[revision.sealed_key]
    return sealed_keys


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
    paths_by_agent: dict[str, list[str]] = {}
    for agent in records.list_agents(revisions):
        if agent_name in (agent.name, agent.agent_id):
            paths_by_agent.setdefault(agent.agent_id, []).append(paths.share(agent.agent_id, agent.share))

    fetched: dict[str, str] = {}
    refusals: list[VaultForbidden] = []
    for share_paths in paths_by_agent.values():
        try:
            fetched.update(_fetch(vault, share_paths))
        except VaultForbidden as error:
            refusals.append(error)
    if refusals and len(refusals) == len(paths_by_agent):
        raise refusals[0]
    return fetched


def _fetch(vault: Vault, object_paths: list[str]) -> dict[str, str]:
    encoded = {}
    for path, content in stored_shares.read(vault, object_paths).items():
        digest = path.rsplit("/", 1)[1]
        encoded[digest] = canonical.encode(content)
    return encoded


def _read_approvals(vault: Vault, request_id: str, agents: dict[str, set[str]]) -> dict[str, dict[str, list[str]]]:
    """Per key ID and agent ID the approvals, oldest first, in one bulk read."""
    ids_by_path = {}
    for key_id, agent_ids in agents.items():
        for agent_id in agent_ids:
            for number in range(1, MOST_APPROVALS + 1):
                ids_by_path[paths.approval(request_id, key_id, agent_id, number)] = (key_id, agent_id)
    objects = vault.read(ids_by_path)

    approvals: dict[str, dict[str, list[str]]] = {}
    for path, (key_id, agent_id) in ids_by_path.items():
        if path in objects:
            by_agent = approvals.setdefault(key_id, {})
            by_agent.setdefault(agent_id, []).append(canonical.encode(objects[path]))
    return approvals


def create_approval(vault: Vault, request_id: str, key_id: str, agent_id: str, envelope: bytes) -> None:
    """Put an approval into the first free place of its agent.

    Raises:
        FormatError: there is none left.
    """
    for number in range(1, MOST_APPROVALS + 1):
        created = vault.create({paths.approval(request_id, key_id, agent_id, number): envelope})
        if created:
            return
    raise FormatError(
        f"the vault already has {MOST_APPROVALS} approvals by this agent for key {key_id[:16]}..., none of them valid; "
        "create a new request"
    )
