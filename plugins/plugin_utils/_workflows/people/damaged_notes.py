# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the people whose latest note is damaged, until a later note supersedes it.

Their earlier state applies, which may lack an order or a delivery. A note is never changed, so the operator's
confirmation stores that state again.
"""

from __future__ import annotations

from ....module_utils._base import messages
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._state.ledger.commands import format_option
from .people_run import PeopleRun


def report_or_supersede(run: PeopleRun) -> None:
    """Report each damaged note, except those of another station's people and those of confirmed ones."""
    people = run.observed.people
    for path in sorted(set(people.damaged) - set(people.newer)):
        person_id = people.find_person_of_note(path, run.everyone)
        if person_id is None:
            cause = f"the note {path} in the vault is damaged, and no row or earlier note shows whose it is"
            remedy = offer("Restore the rows that were removed from the list", "investigate")
            messages.report(Message("damaged-note-of-person", cause, remedy, place=path))
        elif person_id in run.people and person_id in run.wanted.confirmed_rows:
            run.store([run.people[person_id]])
        elif person_id in run.people:
            messages.report(_describe(run.people[person_id].id, path))


def _describe(person_id: str, path: str) -> Message:
    cause = f"{person_id}: the note {path} in the vault is damaged, so the person's earlier state applies"
    text = f"Repeat this with {format_option('keyops_people_confirm', person_id)}"
    remedy = offer(text, "repeat", keyops_people_confirm=person_id) + ", and then any recent order for this person"
    return Message("damaged-note-of-person", cause, remedy, place=path)
