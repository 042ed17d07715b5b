# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer which recovery requests for people's histories are withdrawn.

The archiver cannot touch a request or its letters, so the person's note has the mark. A request belongs to the history
whose working directory is its destination. One for an unknown directory is never taken for withdrawn.
"""

from __future__ import annotations

import datetime
import posixpath
from collections.abc import Collection, Iterable

from ....module_utils._base.formats import times
from ....module_utils._pki.statements.request_statement import RecoveryRequest
from .person import Delivery, Person

#: How long the agents have to approve a history.
REQUEST_LIFETIME = datetime.timedelta(days=7)
#: By the token of a history, the sorted key IDs of each request that it still needs.
Needed = dict[str, list[list[str]]]


def may_be_requested(delivery: Delivery, now: datetime.datetime) -> bool:
    """Return whether a delivery is a history for which an unexpired request may exist."""
    if not (delivery.is_history and delivery.keys):
        return False
    return delivery.is_in_progress or now - times.parse(delivery.updated) < REQUEST_LIFETIME


def find_needed(people: Iterable[Person], departed: Collection[str] = ()) -> Needed:
    """Return the requests that these people's histories need. ``departed`` has normalized IDs."""
    needed: Needed = {}
    for person in people:
        for delivery in person.deliveries:
            if not delivery.is_history:
                continue
            if delivery.is_withdrawn or person.normalized_id in departed:
                needed[delivery.token] = []
            elif delivery.keys:
                needed[delivery.token] = _group_by_owner(delivery)
    return needed


def is_withdrawn(request: RecoveryRequest, needed: Needed) -> bool:
    """Return whether a request is for a history that was withdrawn, or that has other keys by now."""
    destination = request.get_destination(request.key_ids[0])
    token = posixpath.basename(posixpath.dirname(destination))
    return token in needed and list(request.key_ids) not in needed[token]


def _group_by_owner(history: Delivery) -> list[list[str]]:
    by_owner: dict[str, list[str]] = {}
    for key in history.keys:
        by_owner.setdefault(key.key_owner, []).append(key.key_id)
    return [sorted(key_ids) for key_ids in by_owner.values()]
