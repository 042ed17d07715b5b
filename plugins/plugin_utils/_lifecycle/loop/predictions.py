# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a key as it would be after the changes that check mode has left out, so that it can be planned again.

That is possible only while the keys concerned exist. For a successor that is itself a prediction, facts.py derives the
state from the history.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..rotation.rotation_rows import CheckedRow
from .history import Event, Place, Step


def assume(row: CheckedRow, events: Iterable[Event]) -> CheckedRow:
    """Return a host's description of a key with the predicted changes among these events."""
    for event in filter(changes_description, events):
        row = _activate_successor(row) if event.move.step is Step.SWITCH else row.copy()
        row["state"] = "current"
        row["next_key_id"] = None
        row["problem"] = None
        row.pop("verdict", None)
    return row


def changes_description(event: Event) -> bool:
    """Return whether an event predicts that an existing successor is discarded or activated, or a switch finished."""
    is_activation = event.move.step is Step.SWITCH and event.move.place is Place.SUCCESSOR
    return (
        event.is_predicted and bool(event.key_id) and (is_activation or event.move.step in (Step.DISCARD, Step.FINISH))
    )


def _activate_successor(row: CheckedRow) -> CheckedRow:
    """Return a copy of the row with the successor and its certificate in place of the key's own."""
    switched = row.copy()
    switched["key_id"] = row["next_key_id"]
    switched["algorithm"] = row["next_algorithm"]
    switched["modified"] = row["next_modified"]
    switched["archived"] = row["next_archived"]
    switched["issuer_id"] = row["next_issuer_id"]
    switched["chain_not_after"] = None
    switched["chain"] = []
    switched["other_key_id"] = None
    switched["is_restored"] = False
    switched["obstacle"] = None
    switched["loss"] = None
    switched["order"] = None
    if "verdict" in row:
        verdict = row["verdict"]
        switched["not_before"] = verdict.not_before
        switched["not_after"] = verdict.not_after
        switched["leaf"] = verdict.der.hex()
    return switched
