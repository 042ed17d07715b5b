# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the orders of the playbook people that a merge leaves to the operator.

If both vaults have changed a person, the vault's note stays. It then lacks the copy's orders, and its own orders have
not covered the copy's keys.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from .....module_utils._base.formats import paths
from .. import standing
from ..entries import person_notes
from ..person import Cause, Order, Person
from .comparison import Comparison


@dataclass(frozen=True)
class DivergedOrders:
    """One person's orders that only one of the vaults has.

    Attributes:
        incomplete: The vault's last order for a lost device, if it has missed keys that the copy has delivered.
        forgotten: The orders that only the copy has.
        was_revoking: Whether the copy still had certificates of this person to revoke.
    """

    person_id: str
    incomplete: Order | None
    forgotten: Sequence[Order]
    was_revoking: bool


def find(both: Comparison, superseded: Sequence[str]) -> Iterator[DivergedOrders]:
    """Yield the differing orders of the people who have a note among these paths, if the copy is trusted."""
    note_paths = [path for path in superseded if path.startswith(paths.PEOPLE)]
    if not (both.is_trusted and note_paths):
        return
    in_vault, _damaged = person_notes.read_all(both.vault)
    in_copy, _damaged = person_notes.read_all(both.copy)
    for person_id in sorted(in_vault.keys() & in_copy.keys()):
        kept = in_vault[person_id]
        omitted = in_copy[person_id]
        if kept.orders != omitted.orders and person_notes.find_own(person_id, note_paths):
            incomplete = _find_incomplete(both, kept, omitted)
            yield DivergedOrders(kept.id, incomplete, _subtract_orders(omitted, kept), bool(omitted.revocations))


def _find_incomplete(both: Comparison, kept: Person, omitted: Person) -> Order | None:
    losses = [order for order in _subtract_orders(kept, omitted) if order.kind is Cause.LOST_DEVICE]
    if not losses:
        return None
    missed = omitted.list_delivered_key_ids() - kept.list_generated_key_ids()
    for vault in (both.vault, both.copy):
        missed -= standing.find_banned(vault, missed)
    return losses[-1] if missed else None


def _subtract_orders(person: Person, other: Person) -> list[Order]:
    known = {(order.kind, order.reason) for order in other.orders}
    return [order for order in person.orders if (order.kind, order.reason) not in known]
