# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recovery groups that have got new shares, and are in no record yet: nobody knows whether these shares are right."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, RecoveryError, VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import Handover
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import awaited_takeovers, destroyed_archives, handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.audit.fleet_facts import Finding
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

#: Names of one listing, and statements that are in memory at once: some have some hundred kilobytes.
_NAMES, _PAGE = 1000, 8


def find_unproven(vault: Vault, sound: Mapping[str, Sequence[Record]]) -> Iterator[Finding]:
    """A finding for each group of which a recipient has made new shares, and records still have the old agents.

    Args:
        sound: by key ID the revisions of its record.
    """
    if not _list_names(vault, ""):
        return  # nobody has followed anybody
    certificates = {
        agent.agent_id: agent.signing_certificate
        for series in sound.values()
        for revision in series
        for group in revision.groups
        for agent in group.agents
    }
    newest: dict[str, tuple[str, Handover]] = {}
    for signer_id, handover in _list_made(vault, certificates):
        if handover.successor.name not in newest or handover.created > newest[handover.successor.name][1].created:
            newest[handover.successor.name] = signer_id, handover
    for name, (signer_id, handover) in sorted(newest.items()):
        if isinstance(new := handover.successor, NewGroup) and (places := _find_waiting(vault, sound, new, signer_id)):
            keys = len({key_id for key_id, *dummy in places})
            awaited = awaited_takeovers.list_awaited(vault, new, signer_id, places)
            detail = (
                f"{keys} keys are to be opened by {new.threshold} of {len(new.agents)} agents, whose shares were made "
                f"on {handover.created}; {awaited_takeovers.describe(new, awaited)}"
            )
            yield Finding(finding_kinds.GROUP_UNPROVEN, "", f"recovery group {name}", "", detail, new.agent_id)


def _find_waiting(
    vault: Vault, sound: Mapping[str, Sequence[Record]], new: NewGroup, signer_id: str
) -> set[handovers.Place]:
    """The places that have new shares, and no revision with the new group yet.

    The shares say which keys these are. Other agents alone do not: some of the new group may have successors by now,
    and such a group has got keys of its own since.
    """
    concerned = {
        key_id
        for key_id, series in sound.items()
        if any(successions.is_concerned(group, "", new) for group in series[-1].groups)
    }
    waiting: set[handovers.Place] = set()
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


def _list_made(vault: Vault, certificates: dict[str, bytes]) -> Iterator[tuple[str, Handover]]:
    """Who has made the shares of a new group, and the signed statement that says so."""
    last = ""
    while names := _list_names(vault, last):
        last = names[-1]
        wanted = [name for name in names if name.split("/")[3] in certificates]
        for start in range(0, len(wanted), _PAGE):
            for name, envelope in vault.read(wanted[start : start + _PAGE]).items():
                signer_id = name.split("/")[3]
                with contextlib.suppress(RecoveryError, FormatError):  # not this agent's word, or about something else
                    handover = Handover.verify(envelope, certificates[signer_id])
                    if isinstance(handover.successor, NewGroup) and not handover.recipient_id:
                        yield signer_id, handover


def _list_names(vault: Vault, last: str) -> list[str]:
    try:
        return vault.list("approvals/succession/", after=last, limit=_NAMES)
    except VaultForbidden:
        return []  # other findings say which places this credential may not list
