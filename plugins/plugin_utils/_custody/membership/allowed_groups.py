# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a key may be sealed to the inventory's recovery groups, and record groups for ``agents``.

The first rule that matches a group applies:

1. An archived key may be sealed again to a group that it has now.
2. A group is refused if an agent has declined the change to it.
3. If ``agents`` has recorded a group of this name, only that group is allowed. While the change to it awaits the
   present agents, it is allowed only for new keys.
4. A new key may be sealed to a group that the latest revision of any key has, or to any group in the run that finds the
   vault empty.

Wrapping certificates are not compared. What is wrapped to one is part of a share, which only the agent's encryption
key decrypts.

Only a run that would seal a key asks, so an idle run makes no request for this.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.record import Record, RecordedGroup
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.letter_statement import DECLINED
from ..._ansible import run_notes
from ..._state.ledger import records
from ..._state.ledger.commands import format_command
from ..._state.ledger.entries import group_notes, handover_notes
from ..._state.ledger.entries.group_notes import GroupNote, Member, Membership
from ..._state.vault.contract import Vault
from ..approvals import mailbox

_KEYS_PER_BATCH = 64
_NEW_VAULT = "new vault"
#: The ID of the advice that ``find_refusal`` returns if only a pending change is in the way.
PENDING = "group-change-pending"
#: The ID of its refusal of a group that ``agents`` has yet to record.
UNRECORDED = "unrecorded-group"


def identify(group: RecoveryGroup | RecordedGroup) -> Membership:
    """Return what is compared of a group. Renewed certificates and renamed agents do not change it."""
    members = [Member(agent.agent_id, _read_key_id(agent.signing_certificate), agent.name) for agent in group.agents]
    return Membership(group.name, group.threshold, frozenset(members))


def _read_key_id(certificate: bytes) -> str:
    try:
        return key_id_of_certificate(certificate)
    except FormatError:  # nothing authenticates a record's certificates
        return ""


def list_current(revisions: Sequence[Record], host: str) -> frozenset[Membership]:
    """Return the groups of a key's latest revision, and of the host's latest: hosts that share a key may differ."""
    own = [revision for revision in revisions if revision.host == host]
    return frozenset(identify(group) for revision in (*revisions[-1:], *own[-1:]) for group in revision.groups)


def find_refusal(
    vault: Vault, groups: Sequence[RecoveryGroup], current: Collection[Membership], inventory: Sequence[str]
) -> Message | None:
    """Return why a key must not be sealed to these groups, or None. ``current`` has its groups if it is archived."""
    command = format_command(inventory, "agents")
    others = [group for group in map(identify, groups) if group not in current]
    notes = group_notes.read(vault, [group.name for group in others])
    for group in others:
        note = notes.get(group.name)
        decline = _find_decline(vault, group, note)
        if decline:
            return _explain_declined(group, decline, command)
        if note:
            known: Collection[Membership] = [note.group]
        else:
            known = current or _search_groups_in_use(vault, group)
        if group not in known:
            return _explain_unrecorded(group, known, command)

    pending = [note.group.name for note in notes.values() if note.is_pending]
    return _explain_pending(pending[0], command) if current and pending else None


def predict_refusal(vault: Vault, groups: Sequence[RecoveryGroup], inventory: Sequence[str]) -> Message | None:
    """Return why a new key would be refused. The run remembers allowed groups, because the sealing asks again."""
    topic = f"allowed groups in {vault.address}"
    text = " ".join(_format(identify(group)) for group in groups)
    if text in run_notes.read(topic):
        return None
    refusal = find_refusal(vault, groups, (), inventory)
    if refusal is None:
        run_notes.add(topic, text)
    return refusal


def _format(group: Membership) -> str:
    """Return a text that is the same for equal groups."""
    return repr((group.name, group.threshold, sorted((member.agent_id, member.signer_id) for member in group.members)))


def _find_decline(vault: Vault, group: Membership, note: GroupNote | None) -> str:
    """Return who has declined the change to a group and why, or an empty string."""
    if note and note.group == group and note.declined:
        return note.declined
    handovers = handover_notes.read(vault, [member.agent_id for member in group.members])
    return next((handover.detail for handover in handovers.values() if handover.state == DECLINED), "")


def _search_groups_in_use(vault: Vault, wanted: Membership) -> list[Membership]:
    """Return the groups of the keys' latest revisions, as far as the search for one of them has to read.

    The run remembers what it has found. It also remembers an empty vault, which its other hosts are about to fill.
    """
    topic = f"groups in use in {vault.address}"
    text = _format(wanted)
    with run_notes.lock(topic):
        if run_notes.read(topic) & {_NEW_VAULT, text}:
            return [wanted]
        found: list[Membership] = []
        for revision in _iterate_latest_revisions(vault):
            found += [group for group in map(identify, revision.groups) if group not in found]
            if wanted in found:
                run_notes.add(topic, text)
                break
        if not found:
            run_notes.add(topic, _NEW_VAULT)
        return found or [wanted]


def _iterate_latest_revisions(vault: Vault) -> Iterator[Record]:
    """Yield the latest valid revision of each key. The first key is read alone, because it usually suffices."""
    key_ids = records.iterate_key_ids(vault)
    size = 1
    while batch := list(islice(key_ids, size)):
        yield from (revisions[-1] for revisions in records.read_valid(vault, batch).values() if revisions)
        size = _KEYS_PER_BATCH


def _describe_change(group: Membership, known: Iterable[Membership]) -> str:
    """Return who comes and goes, compared with the known group of the same name."""
    former = next((other for other in known if other.name == group.name), None)
    former_members = former.members if former else frozenset()
    parts = []
    for verb, members in (("joining", group.members - former_members), ("leaving", former_members - group.members)):
        if members:
            parts.append(f"{verb}: {', '.join(sorted(member.name for member in members))}")
    if former is None or former.threshold != group.threshold:
        parts.append(f"new threshold: {group.threshold}")
    return escape_controls("; ".join(parts))


def _explain_unrecorded(group: Membership, known: Iterable[Membership], command: str) -> Message:
    run = offer(f"record the group: {command}", "run", playbook="agents")
    return Message(
        "unrecorded-group",
        f"No key is sealed to the recovery group {group.name!r}, because this change has not been recorded "
        f"({_describe_change(group, known)})",
        "If the change is a mistake, correct keyops_recovery_groups or the agents' files. Otherwise " + run,
    )


def _explain_declined(group: Membership, detail: str, command: str) -> Message:
    run = offer(f"run: {command}", "run", playbook="agents")
    return Message(
        "declined-group",
        f"No key is sealed to the recovery group {group.name!r}, because the change to it was declined "
        f"({escape_controls(detail)})",
        "Correct the group's agents, or have the letter answered again. Then " + run,
    )


def _explain_pending(name: str, command: str) -> Message:
    return Message(
        "group-change-pending",
        f"No archived key is sealed to the recovery group {name!r} while the change to it is pending",
        offer(f"Collect the agents' replies, and complete the change: {command}", "run", playbook="agents"),
    )


def record(
    vault: Vault, groups: Iterable[RecoveryGroup], latest: Sequence[Record], pending: Collection[str]
) -> list[str]:
    """Allow keys to be sealed to these groups, and return a sentence for each new note.

    Args:
        latest: The latest revision of each key. A group that all of them have needs no first note.
        pending: The names of the groups whose change awaits the present agents.
    """
    declines = {}
    for sent in mailbox.read_outstanding(vault):
        if sent.answer and sent.state == DECLINED and sent.letter.step.new_agents:
            declines[sent.letter.step.group] = f"{sent.letter.to.name}: {sent.answer.reason}"

    desired = [identify(group) for group in groups]
    notes = group_notes.read(vault, [group.name for group in desired])
    sentences = []
    for group in desired:
        note = GroupNote(group, declines.get(group.name, ""), group.name in pending)
        previous = notes.get(group.name)
        if note == previous:
            continue
        if previous is None and all(group in map(identify, revision.groups) for revision in latest):
            continue
        group_notes.add(vault, note)
        names = ", ".join(sorted(member.name for member in group.members))
        state = " for new keys" if note.is_pending else ""
        if note.declined:
            state = " as declined"
        sentences.append(f"Recorded the group {group.name}{state}: any {group.threshold} of {names}.")
    return sentences
