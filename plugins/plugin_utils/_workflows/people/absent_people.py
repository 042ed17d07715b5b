# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the people who have valid certificates, and whom the list no longer serves.

Absence never revokes, since an export may be incomplete. So it is a problem until the departure is recorded, or the
last certificate has expired or is revoked. Only the person's own station reports it.
"""

from __future__ import annotations

from functools import partial

from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._state.ledger.commands import format_command, format_option, format_variable
from ..._state.ledger.owner_spellings import normalize
from . import mail_domains, plans, shared_problems
from .people_run import PeopleRun

_EFFECT = "so their certificates are neither revoked nor renewed"


def report(run: PeopleRun) -> None:
    """Report the vanished rows, and the rows without an address in the firm's domains."""
    shared_problems.report(run.plan.vanished, partial(_describe_vanished, run))

    outsiders = [run.people.get(normalize(person_id)) for person_id in run.wanted.staff.outsiders]
    with_keys = [person.id for person in filter(None, outsiders) if plans.needs_row(person, run.observed)]
    shared_problems.report(with_keys, partial(_describe_outsider, run))


def _describe_vanished(run: PeopleRun, person_id: str) -> Message:
    remedy = offer("Restore the row, with a date in the column left if they have left", "restore_row", person=person_id)
    if run.observed.other_stations:
        confirmation = format_option("keyops_people_confirm", person_id)
        remedy += f". If another station's list has them now, run people there with {confirmation}"
    cause = f"the list no longer has their row, {_EFFECT}"
    return Message("person-no-longer-listed", cause, remedy + _explain_departure(run, person_id))


def _describe_outsider(run: PeopleRun, person_id: str) -> Message:
    remedy = offer("Correct the address or the domains", "correct") + _explain_departure(run, person_id)
    return Message("person-outside-mail-domains", f"no address is in {mail_domains.VARIABLE}, {_EFFECT}", remedy)


def _explain_departure(run: PeopleRun, person_id: str) -> Remedy:
    variables = [format_variable("keyops_departed_owner", person_id), "keyops_reason=REASON"]
    return Remedy(f". Or record their departure: {format_command(run.host.inventory, 'compromise', *variables)}")
