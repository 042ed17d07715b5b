# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Stop the keys of owners who have left."""

from __future__ import annotations

from collections.abc import Iterator

from ....module_utils._base import messages
from ....module_utils._base.errors import OwnerRefused
from ....module_utils._base.formats import times
from ..._certificates import due_dates
from ..._custody.owners import declared_owners
from ..._state.ledger import certificate_standing, observed_standing
from .history import Event, Move, Step
from .world import World


def stop(world: World) -> Iterator[Event]:
    """Stop these keys. One fails if it was named or stolen, has services, or is a server's and needs a certificate."""
    items = [item for item in world.items.owned if not world.history.is_stopped(item.location)]
    for item, person in declared_owners.find_departed(world.host.vault, items).items():
        message = declared_owners.explain_departure(item, person)
        error = None
        if world.scope.renews and _is_needed(world, item):
            error = OwnerRefused(message.cause, message.remedy).build_row()
        else:
            messages.report(message)
        yield Event(Move(item.location, Step.FIND), error=error, stops=True, reopens=[Step.FIND])


def _is_needed(world: World, item: declared_owners.OwnedItem) -> bool:
    if world.params["only"] or world.is_incident or item.has_services:
        return True
    return item.is_server and _needs_certificate(world, item.location)


def _needs_certificate(world: World, key: str) -> bool:
    """Return whether the certificate with which a run last saw a key is due or revoked."""
    vault = world.host.vault
    if vault is None:
        return False
    certificate = observed_standing.find_key(vault, world.host.name, key).certificate
    if certificate is None:
        return False
    start = times.parse(certificate.not_before)
    end = times.parse(certificate.not_after)
    is_due = due_dates.compute_due_time(start, end, world.criteria.ahead) <= world.criteria.now
    return is_due or bool(certificate_standing.find_revoked(vault, [certificate]))
