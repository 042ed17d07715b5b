# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Faults of the product that histories reach, and that are not fixed yet. Each is counted instead of reported.

Delete an entry together with its fault. README.md lists the situations that histories do not enter.
"""

from __future__ import annotations

from collections.abc import Iterable

from cryptography import x509

from simulation import locations, pki
from simulation.ledger import State


def find_needless_orders(
    before: State, items: Iterable[dict], orders: Iterable[x509.Certificate]
) -> list[x509.Certificate]:
    """Return each order for a lost key's replacement, if the same run has also certified that key's successor."""
    orders_by_key = {pki.compute_key_id(order.public_key()): order for order in orders}
    old_ids = {copy.key.key_id for copy in before.copies}
    for_new_keys = [order for key_id, order in orders_by_key.items() if key_id not in old_ids]

    needless = []
    for item in items:
        if item.get("lost") != "replace" or before.find_key(item["key"]):
            continue
        successor = before.find_key(locations.locate_successor(item["key"]))
        if successor and successor.key_id in orders_by_key:
            subject = orders_by_key[successor.key_id].subject
            needless += [order for order in for_new_keys if order.subject == subject][:1]
    return needless
