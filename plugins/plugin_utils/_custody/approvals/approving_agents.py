# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate a host's report of which agents approved a recovery, before it is written to the event log.

The host names a revision, a recovery group and agent IDs. The vault must have a revision that lists these agents, they
must be enough for the group's quorum, and the vault must have an approval of each for this recovery request. The names
in the event come from that revision. Each is followed by the agent ID, because a name in a record is only a claim.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import cast

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import RecordedGroup
from ....module_utils._base.messages import Message
from ....module_utils._protocol import key_recovery
from ....module_utils._protocol.approvals import UsedKeyRow
from ..._state.ledger import current_revisions, records
from ..._state.vault.contract import Vault
from .vault_contents import VaultContents

_RECOVERED_KEY_FIELDS = {"key_id": str, "record": int, "group": str, "agents": list, "agent_ids": list}


def list_event_keys(reported: Sequence[object], contents: VaultContents) -> list[tuple[str, str]]:
    """Validate a host's report of recovered keys, and return each key ID with its approving agents for the event log.

    Args:
        reported: For each recovered key, the host's unvalidated statement of which recovery agents approved. The result
            has the same order.
        contents: What the vault stores about the requested keys.

    Raises:
        FormatError: An entry is malformed, is about another key, or names an agent who is not in the key's archive
            record or has not approved.
    """
    for claim in reported:
        canonical.check_fields(claim, _RECOVERED_KEY_FIELDS, "a recovered key")
    claims = cast(Sequence[UsedKeyRow], reported)

    key_ids = [claim["key_id"] for claim in claims]
    if len(set(key_ids)) != len(key_ids):
        raise FormatError("the host reported a key twice")
    require_requested_keys(key_ids, contents.keys)
    return [(claim["key_id"], _describe_verified_quorum(claim, contents)) for claim in claims]


def require_requested_keys(reported_ids: Iterable[object], key_ids: Collection[str]) -> None:
    """Raise FormatError unless every key ID that the host reported is among the requested ``key_ids``."""
    for key_id in reported_ids:
        if not isinstance(key_id, str) or key_id not in key_ids:
            raise FormatError("the host reported a key that was not requested")


def _describe_verified_quorum(claim: UsedKeyRow, contents: VaultContents) -> str:
    """Verify a host's report of which recovery agents approved a key's recovery, and return their names and IDs.

    Raise FormatError unless they are a quorum of a recovery group of the key, and the vault has an approval of each.
    """
    key_id = claim["key_id"]
    agent_ids = claim["agent_ids"]
    for group in _list_claimed_groups(claim, contents):
        names = {agent.agent_id: agent.name for agent in group.agents}
        if not all(isinstance(agent_id, str) and agent_id in names for agent_id in agent_ids):
            continue

        quorum = list(dict.fromkeys(agent_ids))
        approvals = contents.keys[key_id]["approvals"]
        if len(quorum) < group.threshold or not all(agent_id in approvals for agent_id in quorum):
            raise FormatError(f"key {key_id[:16]}...: the host reported agents who have not approved")
        agents = ", ".join(f"{names[agent_id]} ({agent_id[:16]})" for agent_id in quorum)
        return f"group {group.name}: {agents}"
    raise FormatError(f"key {key_id[:16]}...: the vault has no record with the agents that the host reported")


def _list_claimed_groups(claim: UsedKeyRow, contents: VaultContents) -> list[RecordedGroup]:
    """Look up the recovery group that a host says it used to recover a key, and return all matches.

    The host reports the group's name and the revision number of the key's archive record.
    """
    groups: list[RecordedGroup] = []
    for revision in records.list_valid(contents.revisions[claim["key_id"]]):
        if revision.number == claim["record"]:
            groups.extend(group for group in revision.groups if group.name == claim["group"])
    return groups


def report_former_quorum(
    vault: Vault, reported: Iterable[key_recovery.Row | UsedKeyRow], contents: VaultContents
) -> None:
    """Report the keys that were recovered with the old secret shares of recovery agents who have been replaced.

    ``reported`` has the host's result for each recovered key.
    """
    rows = []
    valid = {}
    for row in reported:
        if row.get("group") and row.get("key_id") in contents.revisions:
            rows.append(row)
            valid[row["key_id"]] = records.list_valid(contents.revisions[row["key_id"]])

    superseded = current_revisions.find_superseded(vault, valid)
    outdated_rows = [row for row in rows if row["record"] in superseded[row["key_id"]]]
    if not outdated_rows:
        return

    agent_names: set[str] = set()
    for row in outdated_rows:
        agent_names.update(escape_controls(str(name)) for name in row["agents"])
    names = ", ".join(sorted(agent_names))
    cause = f"{len(outdated_rows)} key(s) were recovered by a former quorum ({names}), not by today's"
    messages.report(Message("recovered-by-former-quorum", cause))
