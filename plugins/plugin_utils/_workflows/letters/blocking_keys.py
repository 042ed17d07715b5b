# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the keys that block a change of agents after a lost quorum, and that cannot be written off.

The status lists most of them as recoverable, so nothing else tells the operator which they are.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence, Set

from ....module_utils._base.remedies import Remedy, offer, offer_each
from ..._custody.recoverability.assessment import FROZEN, is_beyond_recovery
from ..._custody.recoverability.explanations import format_key_count
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import slot_notes
from ..._state.ledger.records import ValidRevisions
from .change_plan import OutdatedGroup

_MAX_NAMED_KEYS = 5


def collect_key_ids(blocked: Sequence[OutdatedGroup]) -> set[str]:
    """Return the IDs of the keys that are sealed to these groups."""
    return {key_id for group in blocked for key_id, _number, _name in group.group_refs}


def describe(
    survey: Survey, in_use: ValidRevisions, blocked: Sequence[OutdatedGroup], exempt_ids: Set[str]
) -> list[Remedy]:
    """Return the problems, each with its remedy.

    Args:
        in_use: The revisions that no later revision supersedes.
        blocked: The groups that cannot be changed.
        exempt_ids: The keys that may keep such a group.
    """
    with_old_shares = _find_with_only_old_shares(survey, in_use)
    problems = _advise_archiving_again(survey, "the shares from before a change of agents", with_old_shares)
    left_to_other_groups = _find_left_to_other_groups(survey, in_use, blocked) - exempt_ids
    problems += _advise_archiving_again(survey, "another group", left_to_other_groups)

    key_ids = collect_key_ids(blocked) - exempt_ids
    problems += _advise_unfreezing(survey, key_ids)
    problems += _describe_absent_volumes(survey, key_ids)
    return problems


def _find_with_only_old_shares(survey: Survey, in_use: ValidRevisions) -> set[str]:
    """Return the keys of which only superseded revisions can reach a quorum. No change of agents starts from those."""
    key_ids = set()
    for key_id, revisions in in_use.items():
        numbers = {route.revision.number for route in survey.keys[key_id].routes if route.can_reach_quorum}
        if numbers and numbers.isdisjoint(revision.number for revision in revisions):
            key_ids.add(key_id)
    return key_ids


def _find_left_to_other_groups(survey: Survey, in_use: ValidRevisions, blocked: Sequence[OutdatedGroup]) -> set[str]:
    """Return the keys of the blocked groups that only another group can recover, except disk keys."""
    key_ids = set()
    for difference in blocked:
        for key_id, _number, group_name in difference.group_refs:
            status = survey.keys[key_id]
            numbers = {revision.number for revision in in_use[key_id]}
            routes = [route for route in status.routes if route.revision.number in numbers]
            able_groups = {route.group.name for route in routes if route.can_reach_quorum}
            if able_groups and group_name not in able_groups and not status.key.disk_record:
                key_ids.add(key_id)
    return key_ids


def _advise_archiving_again(survey: Survey, means: str, key_ids: Collection[str]) -> list[Remedy]:
    """Return a list with one message that names the oldest of these keys, which only ``means`` can recover."""
    if not key_ids:
        return []

    text = "Do not write these off: recover those that are on no host, and archive them again."
    named_ids = _select_oldest(survey, key_ids)
    remedy = offer_each(text, "archive_again", [{"key_id": key_id} for key_id in named_ids])
    return [f"Only {means} can recover {format_key_count(len(key_ids))}, such as {', '.join(named_ids)}. " + remedy]


def _advise_unfreezing(survey: Survey, key_ids: Collection[str]) -> list[Remedy]:
    """Return a list with one message that names the oldest of these keys that are frozen, but still have a quorum."""
    frozen_ids = []
    for key_id in key_ids:
        status = survey.keys[key_id]
        if status.obstacle == FROZEN and not is_beyond_recovery(status.key, survey.roster):
            frozen_ids.append(key_id)
    if not frozen_ids:
        return []

    text = "run this playbook with its ID in keyops_unfreeze, and keyops_reason"
    named_ids = _select_oldest(survey, frozen_ids)
    runs = [{"playbook": "agents", "keyops_unfreeze": key_id, "keyops_reason": "REASON"} for key_id in named_ids]
    remedy = "If a key's data is still needed, " + offer_each(text, "run", runs) + ". Otherwise destroy it (decide)."
    keys = f"{format_key_count(len(frozen_ids))}, such as {', '.join(named_ids)}"
    return [f"Frozen, with a quorum only among other agents: {keys}. " + remedy]


def _select_oldest(survey: Survey, key_ids: Collection[str]) -> list[str]:
    oldest_first = sorted(key_ids, key=lambda key_id: (survey.keys[key_id].key.revisions[0].created, key_id))
    return oldest_first[:_MAX_NAMED_KEYS]


def _describe_absent_volumes(survey: Survey, key_ids: set[str]) -> list[Remedy]:
    """Return a message for each volume that needs a new disk key in place of one of these, but was absent."""
    problems = []
    for host, notes in survey.slot_notes.items():
        for note in slot_notes.find_current(notes).values():
            if note.key_id in key_ids and not note.is_checked and survey.keys[note.key_id].is_recoverable:
                attach = offer("Attach it", "attach_disk", host=host, device=note.device, uuid=note.uuid)
                archive = offer("run the playbook apply", "run", playbook="apply")
                cause = f"{host}: the volume {note.uuid} needs a new disk key, but was absent or unreadable. "
                retire = slot_notes.explain_retirement(note.uuid)
                problems.append(cause + attach + ", and " + archive + ". " + retire + ".")
    return problems
