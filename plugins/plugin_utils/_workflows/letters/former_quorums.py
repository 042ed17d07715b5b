# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the notes of the playbook agents about keys that former agents can still decrypt.

A function that returns a list returns at most one note.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..._custody.recoverability.assessment import APPROVED_FOR_DESTRUCTION
from ..._custody.recoverability.explanations import format_key_count
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import records


def describe_written_off(survey: Survey, key_ids: Iterable[str]) -> list[str]:
    """Return a note if former agents can decrypt any of these written-off keys."""
    names = _format_names(survey, key_ids)
    if not names:
        return []
    return [f"Written-off keys keep their shares, so {names} still form a quorum for them."]


def describe_unused_disk_keys(survey: Survey, key_ids: Iterable[str]) -> list[str]:
    """Return a note if former agents can decrypt any of these unused disk keys."""
    names = _format_names(survey, key_ids)
    if not names:
        return []
    return [f"{names} still form a quorum for unused disk keys, which open withdrawn volumes or old headers."]


def describe_unfrozen_key(survey: Survey, key_id: str) -> str:
    """Return the note for an unfrozen key with a group that has lost its quorum."""
    note = (
        f"The unfrozen key {key_id[:16]} keeps a group that has lost its quorum, and any replaced shares. "
        "Another group can recover it. It can be archived again only if it does not sign."
    )
    former_names = survey.keys[key_id].former_quorum
    if former_names:
        note += f" {', '.join(former_names)} still form a quorum for it."
    return note


def describe_condemned(survey: Survey) -> list[str]:
    """Return a list with one message if former agents may have shares of keys whose destruction is unfinished."""
    former_names: set[str] = set()
    for status in survey.keys.values():
        if status.obstacle == APPROVED_FOR_DESTRUCTION:
            recorded = records.list_agents(status.key.revisions)
            former_names.update(agent.name for agent in recorded if not survey.roster.find(agent))
    if not former_names:
        return []

    names = ", ".join(sorted(former_names))
    return [f"Until their destruction is completed, some keys may keep the shares of the former agents {names}."]


def describe_other_keys(survey: Survey, key_ids: Iterable[str]) -> list[str]:
    """Return a note if former agents can decrypt any of these keys, for which no work is planned."""
    exposed_ids = [key_id for key_id in key_ids if survey.keys[key_id].former_quorum]
    if not exposed_ids:
        return []
    names = _format_names(survey, exposed_ids)
    return [
        f"{names} still form a quorum for {format_key_count(len(exposed_ids))}, such as {min(exposed_ids)}. "
        "Their shares stay until the archive is destroyed, so rotate any such key that is in use."
    ]


def _format_names(survey: Survey, key_ids: Iterable[str]) -> str:
    names: set[str] = set()
    for key_id in key_ids:
        names.update(survey.keys[key_id].former_quorum)
    return ", ".join(sorted(names))
