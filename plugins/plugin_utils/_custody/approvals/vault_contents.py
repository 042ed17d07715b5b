# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Fetch in bulk what the vault stores about a recovery request's keys, for a machine that verifies it all itself."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError, VaultForbidden
from ....module_utils._base.formats import canonical, paths, record
from ....module_utils._base.formats.record import Record
from ....module_utils._protocol.agent_keys import RecordsAndShares
from ....module_utils._protocol.approvals import RelayedKey
from ..._state.ledger import current_revisions, decisions, destroyed_archives, freeze_standing, records, stored_shares
from ..._state.ledger.records import RevisionsByKey, ValidRevisions
from ..._state.vault.contract import Vault
from . import stored_requests

#: How many approvals of one agent are read per key and recovery request. A later one replaces an invalid earlier one.
MAX_APPROVALS = 16
_UNFREEZE_HINT = (
    "If the evidence is wrong, a quorum of its agents can unfreeze the key: run the playbook agents with "
    "keyops_unfreeze and keyops_reason"
)


@dataclass(frozen=True)
class VaultContents:
    """Everything that the vault stores about the keys of a recovery request.

    Attributes:
        keys: By key ID, the objects in the form that is sent to the host.
        revisions: By key ID, the revisions as they were read, including the invalid ones.
    """

    keys: dict[str, RelayedKey]
    revisions: RevisionsByKey


def read(
    vault: Vault, request_id: str, key_ids: list[str], for_agent: str | None, envelope: bytes | None = None
) -> VaultContents:
    """Fetch from the vault what is needed to approve or carry out a request to recover these keys.

    That is each key's archive records, the agents' approvals, the reason if its recovery is blocked, and either one
    agent's encrypted secret shares or the encrypted private key.

    Args:
        for_agent: The name of the agent whose shares are fetched. With None, the encrypted keys are fetched instead.
        envelope: The signed recovery request, if the caller has already read it.
    """
    path = paths.recovery_request(request_id)
    if not envelope:
        envelope = vault.read([path]).get(path)
    stored_requests.require_eligible_requester(vault, envelope)

    all_revisions = records.read_revisions(vault, key_ids)
    frozen = freeze_standing.find_frozen(vault, key_ids, all_revisions)
    usable = {}
    for key_id, series in all_revisions.items():
        # If a key is unfrozen for only some revisions, the others are withheld. If it is frozen for all, they are all
        # sent with the reason for the freeze.
        usable[key_id] = freeze_standing.list_usable(series, frozen.get(key_id))
        if not usable[key_id]:
            usable[key_id] = freeze_standing.list_usable(series, None)

    retired = {} if for_agent else find_retired_agents(vault, all_revisions)
    voters = {}
    for key_id, revisions in usable.items():
        voters[key_id] = records.collect_agent_ids(revisions) - retired.get(key_id, set())
    approvals = _read_approvals(vault, request_id, voters)

    if for_agent:
        shares = read_shares(vault, usable, for_agent)
        sealed = {}
    else:
        shares = {}
        sealed = _read_sealed_keys(vault, usable)
    # A restored backup may bring back a destroyed key together with a pending recovery request for it.
    recoverable_ids = [key_id for key_id in sealed if sealed[key_id]]
    destroyed_archives.require_none(decisions.find_approved_for_destruction(vault, recoverable_ids))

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


def find_retired_agents(vault: Vault, all_revisions: RevisionsByKey) -> dict[str, set[str]]:
    """Return, by key ID, the IDs of the former recovery agents whose secret shares were destroyed.

    Approvals that they gave earlier are not sent to the recovering host.
    """
    valid = {key_id: records.list_valid(series) for key_id, series in all_revisions.items()}
    superseded = current_revisions.find_superseded(vault, valid)

    # The paths of the former agents' shares, by key ID and agent ID.
    former_shares: dict[tuple[str, str], set[str]] = {}
    all_paths = set()
    for key_id, revisions in valid.items():
        current = [revision for revision in revisions if revision.number not in superseded[key_id]]
        current_agents = records.collect_agent_ids(current)
        for agent in records.list_agents(revisions):
            if agent.agent_id not in current_agents:
                path = paths.share(agent.agent_id, agent.share)
                former_shares.setdefault((key_id, agent.agent_id), set()).add(path)
                all_paths.add(path)
    if not former_shares:
        return {}

    try:
        stored = stored_shares.find(vault, all_paths)
    except vault.tolerated_refusal:  # an agent sees only their own shares
        return {}  # a recovery by former agents still causes a warning

    retired: dict[str, set[str]] = {}
    for (key_id, agent_id), share_paths in former_shares.items():
        if stored.isdisjoint(share_paths):
            retired.setdefault(key_id, set()).add(agent_id)
    return retired


def read_for_agent(vault: Vault, revisions_by_key: ValidRevisions, agent: str) -> dict[str, RecordsAndShares]:
    """Return, by key ID and in base64, these archive records and one recovery agent's encrypted secret shares.

    ``agent`` is that agent's name or ID.
    """
    shares = read_shares(vault, revisions_by_key, agent)
    relayed: dict[str, RecordsAndShares] = {}
    for key_id, revisions in revisions_by_key.items():
        relayed[key_id] = {"records": encode_records(revisions), "shares": shares.get(key_id, {})}
    return relayed


def encode_records(revisions: Iterable[Record]) -> list[str]:
    """Serialize archive records in base64, to send them to a host."""
    return [canonical.encode_base64(record.dump(revision)) for revision in revisions]


def report_invalid_records(revision_series: Iterable[Iterable[records.RevisionOrProblem]]) -> None:
    """Report each invalid archive record among the revisions of some keys. Such a record is not sent to the host."""
    for series in revision_series:
        messages.report(*(item.describe() for item in series if isinstance(item, records.RecordProblem)))


def explain_freeze(freeze: freeze_standing.FrozenKey | None) -> str | None:
    """Return the message that explains why a key's recovery is blocked (frozen) by evidence that it signs.

    Return None if there is no block, or if a quorum has lifted it for any revision of the key's archive record.
    """
    if freeze is None or freeze.lifted_for:
        return None
    return f"{freeze.reason}. {_UNFREEZE_HINT}"


def _read_sealed_keys(vault: Vault, usable: Mapping[str, list[Record]]) -> dict[str, dict[str, str]]:
    """Fetch the encrypted private keys of these archive records in one read, in base64 by key ID and digest."""
    sealed_paths: list[str] = []
    for revisions in usable.values():
        sealed_paths.extend(paths.sealed_key(revision.sealed_key) for revision in revisions)
    fetched = _fetch_by_digest(vault, sealed_paths)

    sealed_keys: dict[str, dict[str, str]] = {}
    for key_id, revisions in usable.items():
        sealed_keys[key_id] = {}
        for revision in revisions:
            if revision.sealed_key in fetched:
                sealed_keys[key_id][revision.sealed_key] = fetched[revision.sealed_key]
    return sealed_keys


def read_shares(vault: Vault, usable: dict[str, list[Record]], agent_name: str) -> dict[str, dict[str, str]]:
    """Return a recovery agent's encrypted secret shares in base64, by key ID and digest.

    ``usable`` has the archive records of the keys, by key ID. A key is left out if the vault credential may not read
    its shares, because they are for another certificate of the agent.

    Raises:
        VaultForbidden: The agent has shares of some keys, but none of them may be read.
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
    """Return a recovery agent's encrypted secret shares of one key, in base64 by digest, skipping forbidden ones.

    ``revisions`` are the key's archive records, and ``agent_name`` is a name or an ID. The same name may belong to
    another agent in another group, or to this agent's previous certificate. A vault server lets each agent ID read only
    its own shares.

    Raises:
        VaultForbidden: There are shares, but none of them may be read.
    """
    paths_by_agent: dict[str, list[str]] = {}
    for agent in records.list_agents(revisions):
        if agent_name in (agent.name, agent.agent_id):
            paths_by_agent.setdefault(agent.agent_id, []).append(paths.share(agent.agent_id, agent.share))

    fetched: dict[str, str] = {}
    refusals: list[VaultForbidden] = []
    for share_paths in paths_by_agent.values():
        try:
            fetched.update(_fetch_by_digest(vault, share_paths))
        except VaultForbidden as error:
            refusals.append(error)
    if refusals and len(refusals) == len(paths_by_agent):
        raise refusals[0]
    return fetched


def _fetch_by_digest(vault: Vault, object_paths: list[str]) -> dict[str, str]:
    """Read encrypted secret shares or archived keys, and return them in base64 by the digest that ends their path."""
    encoded = {}
    for path, content in stored_shares.read(vault, object_paths).items():
        digest = path.rsplit("/", 1)[1]
        encoded[digest] = canonical.encode_base64(content)
    return encoded


def _read_approvals(vault: Vault, request_id: str, agents: dict[str, set[str]]) -> dict[str, dict[str, list[str]]]:
    """Return a recovery request's approvals in base64, by key ID and agent ID, oldest first, with one bulk read.

    ``agents`` has, by key ID, the IDs of the recovery agents whose approvals are read.
    """
    ids_by_path = {}
    for key_id, agent_ids in agents.items():
        for agent_id in agent_ids:
            for number in range(1, MAX_APPROVALS + 1):
                ids_by_path[paths.approval(request_id, key_id, agent_id, number)] = (key_id, agent_id)
    objects = vault.read(ids_by_path)

    approvals: dict[str, dict[str, list[str]]] = {}
    for path, (key_id, agent_id) in ids_by_path.items():
        if path in objects:
            by_agent = approvals.setdefault(key_id, {})
            by_agent.setdefault(agent_id, []).append(canonical.encode_base64(objects[path]))
    return approvals


def create_approval(vault: Vault, request_id: str, key_id: str, agent_id: str, envelope: bytes) -> None:
    """Store an agent's signed approval to recover one key under the first unused sequence number.

    Raises:
        FormatError: All numbers are used.
    """
    for number in range(1, MAX_APPROVALS + 1):
        created = vault.create({paths.approval(request_id, key_id, agent_id, number): envelope})
        if created:
            return
    raise FormatError(
        f"the vault already has {MAX_APPROVALS} approvals by this agent for key {key_id[:16]}..., none of them valid; "
        "create a new request"
    )
