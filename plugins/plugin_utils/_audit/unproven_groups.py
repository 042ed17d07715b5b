# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recovery groups that have got new shares, and are in no record yet: nobody knows whether these shares are right."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import destroyed_archives, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import Finding
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers, missing_steps
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def find_unproven(vault: Vault, sound: Mapping[str, Sequence[Record]]) -> Iterator[Finding]:
    """A finding for each group of which a recipient has made new shares, and records still have the old agents.

    Args:
        sound: by key ID the revisions of its record.
    """
    try:
        names = vault.list("approvals/succession/")
    except VaultForbidden:
        return  # other findings say which places this credential may not list
    agents = (agent for series in sound.values() if names for agent in records.list_agents(series))
    certificates = {agent.agent_id: agent.signing_certificate for agent in agents}
    newest: dict[str, tuple[str, Handover]] = {}
    for signer_id, handover in _list_made(vault, names, certificates):
        if handover.successor.name not in newest or handover.created > newest[handover.successor.name][1].created:
            newest[handover.successor.name] = signer_id, handover
    for name, (signer_id, handover) in sorted(newest.items()):
        if isinstance(new := handover.successor, NewGroup) and (places := _find_waiting(vault, sound, new, signer_id)):
            keys = len({key_id for key_id, *dummy in places})
            awaited = missing_steps.list_awaited(vault, new, signer_id, places)
            detail = (
                f"{keys} keys are being reshared to {new.threshold} of {len(new.agents)} agents, whose shares were "
                "created "
                f"on {handover.created}; {missing_steps.describe_awaited(new, awaited)}"
            )
            yield Finding(finding_kinds.GROUP_UNPROVEN, "", f"recovery group {name}", "", detail, new.agent_id)


def _find_waiting(vault: Vault, sound: Mapping[str, Sequence[Record]], new: NewGroup, signer_id: str) -> set[Place]:
    """The places that have new shares, and no revision with the new group yet.

    The shares say which keys these are. Other agents alone do not: some of the new group may have successors by now,
    and such a group has got keys of its own since.
    """
    concerned = {
        key_id
        for key_id, series in sound.items()
        if any(successions.is_concerned(group, "", new) for group in series[-1].groups)
    }
    waiting: set[Place] = set()
    if concerned:  # the shares are large: they are read only where the answer depends on them
        for dummy, dummy2, handover in handovers.walk_handovers(vault, paths.handover, new.prover_id, signer_id):
            if handover.successor == new:
                shares = (share for share in handover.shares if share.key_id in concerned)
                waiting |= {share.place for share in shares if _is_waiting(sound[share.key_id], share.record, new)}
    gone = destroyed_archives.find(vault, {key_id for key_id, *dummy in waiting})
    return {place for place in waiting if place[0] not in gone}


def _is_waiting(series: Sequence[Record], number: int, new: NewGroup) -> bool:
    """Whether no later revision than this one has the same sealed key for the new group."""
    sealed = {revision.sealed_key for revision in series if revision.number == number}
    return bool(sealed) and not any(
        revision.number > number and revision.sealed_key in sealed and any(map(new.is_group, revision.groups))
        for revision in series
    )


def _list_made(vault: Vault, names: list[str], certificates: dict[str, bytes]) -> Iterator[tuple[str, Handover]]:
    """Who has made the shares of a new group, and the signed statement that says so."""
    for name, envelope in paging.read_each(vault, (name for name in names if name.split("/")[3] in certificates)):
        signer_id = name.split("/")[3]
        for handover in Handover.list_verified([envelope], certificates[signer_id]):
            if isinstance(handover.successor, NewGroup) and not handover.recipient_id:
                yield signer_id, handover
