# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find unfinished resharings: groups that have received new shares but are not in the archive records yet.

Until a resharing is completed, it is unknown whether the new shares are correct.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record
from ....module_utils._custody.membership import successions
from ....module_utils._custody.membership.successions import GroupRef
from ....module_utils._pki.statements.handover_statement import Handover
from ....module_utils._pki.statements.successors import NewGroup
from ..._custody.membership import handovers, missing_steps
from ..._state.ledger import destroyed_archives, records
from ..._state.vault import paging
from ..._state.vault.contract import Vault
from . import finding_kinds
from .fleet_facts import Finding


def find_unfinished_resharings(vault: Vault, revisions_by_key: Mapping[str, Sequence[Record]]) -> Iterator[Finding]:
    """Yield an audit finding for each recovery group whose change of agents or threshold was begun but not completed.

    Such a group has new secret shares, while the archive records still name the old agents.

    Args:
        revisions_by_key: By key ID, the valid revisions of the archive record.
    """
    statement_paths = vault.list(paths.SUCCESSIONS)
    if not statement_paths:
        return

    certificates = {}
    for revisions in revisions_by_key.values():
        for agent in records.list_agents(revisions):
            certificates[agent.agent_id] = agent.signing_certificate

    newest_by_group: dict[str, tuple[str, Handover]] = {}
    for signer_id, handover in _read_resharing_statements(vault, statement_paths, certificates):
        group_name = handover.successor.name
        if group_name in newest_by_group:
            _signer_id, newest = newest_by_group[group_name]
            if handover.created <= newest.created:
                continue
        newest_by_group[group_name] = (signer_id, handover)

    for group_name, (signer_id, handover) in sorted(newest_by_group.items()):
        new_group = handover.successor
        if not isinstance(new_group, NewGroup):
            continue
        pending = _find_pending_archives(vault, revisions_by_key, new_group, signer_id)
        if not pending:
            continue

        key_count = len(_collect_key_ids(pending))
        awaited = missing_steps.list_pending_agents(vault, new_group, signer_id, pending)
        detail = (
            f"{key_count} keys are being reshared to {new_group.threshold} of {len(new_group.agents)} agents, whose "
            f"shares were created on {handover.created}; {missing_steps.describe_pending_agents(new_group, awaited)}"
        )
        location = f"recovery group {group_name}"
        yield Finding(finding_kinds.GROUP_UNPROVEN, location=location, detail=detail, subject=new_group.agent_id)


def _find_pending_archives(
    vault: Vault, revisions_by_key: Mapping[str, Sequence[Record]], new_group: NewGroup, signer_id: str
) -> set[GroupRef]:
    """Return the archives that have secret shares for a new recovery group, but no archive record that names it yet.

    Each is a key ID, the revision number of its record, and a group name. ``signer_id`` is the agent who created the
    shares. The keys are identified from the shares. Comparing agents is not enough: some agents of the new group may
    have been replaced by now, and further keys may have been archived for the resulting group.
    """
    affected_key_ids = set()
    for key_id, revisions in revisions_by_key.items():
        if any(successions.is_affected(group, "", new_group) for group in revisions[-1].groups):
            affected_key_ids.add(key_id)

    pending: set[GroupRef] = set()
    if affected_key_ids:  # The shares are large, so they are read only if the result depends on them.
        stored_handovers = handovers.walk_handovers(vault, paths.handover, new_group.prover_id, signer_id)
        for _path, _envelope, handover in stored_handovers:
            if handover.successor != new_group:
                continue
            for share in handover.shares:
                if share.key_id not in affected_key_ids:
                    continue
                if _is_resharing_pending(revisions_by_key[share.key_id], share.record, new_group):
                    pending.add(share.group_ref)

    destroyed = destroyed_archives.find(vault, _collect_key_ids(pending))
    return {(key_id, number, group_name) for key_id, number, group_name in pending if key_id not in destroyed}


def _collect_key_ids(references: set[GroupRef]) -> set[str]:
    """Return the key IDs from triples of key ID, revision number and group name."""
    return {key_id for key_id, _number, _group_name in references}


def _is_resharing_pending(revisions: Sequence[Record], number: int, new_group: NewGroup) -> bool:
    """Return whether a change of recovery agents to ``new_group`` is unfinished for one archived key.

    That is so if revision ``number`` of its archive record exists, and no later revision with the same encrypted key
    names the new group.
    """
    sealed_keys = {revision.sealed_key for revision in revisions if revision.number == number}
    if not sealed_keys:
        return False

    for revision in revisions:
        is_later_revision = revision.number > number and revision.sealed_key in sealed_keys
        if is_later_revision and any(new_group.matches_group(group) for group in revision.groups):
            return False
    return True


def _read_resharing_statements(
    vault: Vault, statement_paths: list[str], certificates: dict[str, bytes]
) -> Iterator[tuple[str, Handover]]:
    """Yield each verified statement in which an agent declares having created secret shares for a new recovery group.

    Each comes after the ID of the agent who signed it.

    Args:
        certificates: By agent ID, the signing certificate. Statements of other signers are not read.
    """
    known_paths = (path for path in statement_paths if _get_signer_id(path) in certificates)
    for path, envelope in paging.read_each(vault, known_paths):
        signer_id = _get_signer_id(path)
        for handover in Handover.iter_verified([envelope], certificates[signer_id]):
            if isinstance(handover.successor, NewGroup) and not handover.recipient_id:
                yield signer_id, handover


def _get_signer_id(statement_path: str) -> str:
    """Return the ID of the signing agent from a vault path below ``approvals/succession/``."""
    return statement_path.split("/")[3]
