# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the people whose deliveries a retiring station of the playbook people leaves behind."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from ..._custody.recoverability.survey import Survey
from ..._state.ledger import people
from ..._state.ledger.person import Delivery
from ..._state.vault.contract import Vault
from . import ending_keys

#: A part of the path of every key that a station generates.
_WORK_DIRECTORY = "/people/work/"
_REMOVE_DIRECTORY = "After the retirement, once nothing is left to take, delete people/ in the state directory."


def may_have_people(
    hosts: Collection[str], survey: Survey, ending_locations: Iterable[str], outliving: Mapping[str, str]
) -> bool:
    """Return whether one of the hosts may be a station. This uses what was already read, so it costs no request.

    Args:
        ending_locations: Where the hosts have had the keys that end with them.
        outliving: By key ID, why a key does not end with them.
    """
    if ending_keys.DELIVERED in outliving.values():
        return True
    locations = list(ending_locations)
    for revisions in survey.archives.values():
        locations += [record.place for record in revisions if record.host in hosts]
    return any(_WORK_DIRECTORY in location for location in locations)


def describe_deliveries(vault: Vault, hosts: Collection[str]) -> list[str]:
    """Return a line with a remedy for each delivery of these hosts that is unfinished, or has not been taken."""
    deliveries, damaged = people.list_open_deliveries(vault, hosts)
    lines = [f"{person.id}: {_explain(delivery)}" for person, delivery in deliveries]
    lines += [f"The note {path} in the vault is damaged, so a person may be missing here." for path in damaged]
    return [*lines, _REMOVE_DIRECTORY] if lines else []


def _explain(delivery: Delivery) -> str:
    if delivery.is_in_progress and delivery.is_history:
        return "the history is unfinished. Repeat the device order on the new station; the agents must approve again."
    if delivery.is_in_progress:
        return "the delivery is unfinished. Run people on the new station, which starts it again."

    paths = " and ".join(delivery.waiting)
    if delivery.is_withdrawn:
        return f"withdrawn, so delete {paths}."
    if delivery.is_history:
        return f"take {paths} first, or give the device order on the new station, with a new reason."
    return f"take {paths} first, or run people with keyops_people_resend on the new station."
