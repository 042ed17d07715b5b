# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that the station has delivered, and that a restored vault lacks.

Such a person's note is out of date: the keys that it shows as current may be those of a lost device. So the person gets
new keys, and the older ones are no longer published. The station's claim bans and revokes nothing.
"""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._base import messages
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol._people_keys import Station
from ..._state.ledger import known_keys, standing
from ..._state.ledger.people import People
from ..._state.ledger.person import Person
from ..._state.vault.contract import Vault
from . import file_names
from .people_run import PeopleRun
from .staff_list import Row


def find(vault: Vault, station: Station, people: People, rows: Iterable[Row]) -> dict[str, set[str]]:
    """Return the IDs of those keys, by the normalized ID of their person."""
    forgotten = set(station["delivered"])
    for person in people.by_id.values():
        forgotten -= person.list_delivered_key_ids()
    if not forgotten:
        return {}
    forgotten -= known_keys.find_archived_or_registered(vault, forgotten)
    everyone = [*people.by_id.values(), *(Person(row.id) for row in rows)]
    return file_names.group_by_person({key_id: station["delivered"][key_id] for key_id in forgotten}, everyone)


def report(run: PeopleRun) -> None:
    """Name each person who has such keys, until those are banned."""
    for person_id, key_ids in sorted(run.observed.forgotten_keys.items()):
        unbanned = set(key_ids) - standing.find_banned(run.host.vault, key_ids)
        paths = sorted(run.observed.station["delivered"][key_id] for key_id in unbanned)
        if not paths:
            continue
        name = run.people[person_id].id if person_id in run.people else person_id
        cause = (
            f"{name}: the vault lacks keys that were delivered to this person, so they cannot be recovered, and no "
            "departure revokes them"
        )
        text = "If a newer copy of the vault exists, merge it"
        remedy = offer(text, "run", playbook="merge", keyops_vault_copy="FILE", keyops_accept_rollback="REASON") + (
            f". Otherwise repeat any order for a lost device since the backup, copy {' and '.join(paths)} from "
            f"{run.host.name}, and run compromise with each as keyops_compromised_certificate. The person must keep "
            "the keys for old mail"
        )
        messages.report(Message("delivered-keys-not-in-vault", cause, remedy, place=name))
