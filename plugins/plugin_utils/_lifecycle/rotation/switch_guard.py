# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which other users of a key on a token keep a host from replacing it (token_removal.py has the rule).

Two kinds of users do not: the hosts that replace the key together with this one, and all others if the item has
``split_shared`` and the switch only relabels the old key.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import replace

from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.key_rotation import InspectionRow, KeyItem
from ..._ansible import hsm_keys
from ..removal.token_removal import Obstacle, format_hosts


def select_sharers(item: KeyItem, hosts: Iterable[str], read_shared_keys: hsm_keys.ReadSharedKeys) -> list[str]:
    """Return those of the hosts that declare the item's key with the same ``shared_hsm``."""
    shared_key = hsm_keys.read_item(item)
    if shared_key is None:
        return []
    return sorted(host for host in hosts if shared_key in read_shared_keys(host))


def describe_other_names(item: KeyItem, hosts: Iterable[str], read_shared_keys: hsm_keys.ReadSharedKeys) -> str:
    """Return a parenthesis with the values of ``shared_hsm`` if these hosts give the item's key others; else ""."""
    identity = KeyLocation.parse(item["key"]).identity
    hosts_by_name: dict[str, list[str]] = {}
    for host in hosts:
        for key in read_shared_keys(host):
            if isinstance(key, hsm_keys.SharedKey) and key.identity == identity:
                hosts_by_name.setdefault(key.hsm, []).append(host)
    if not hosts_by_name:
        return ""
    own = repr(str(item["shared_hsm"])) if item["shared_hsm"] else "not set"
    others = " and ".join(f"{name!r} on {format_hosts(names)}" for name, names in sorted(hosts_by_name.items()))
    return escape_controls(f" (shared_hsm is {own} here, but {others})")


def narrow(obstacle: Obstacle, item: KeyItem, row: InspectionRow, sharers: Collection[str]) -> Obstacle | None:
    """Return what remains of the obstacle to a key's switch if the ``sharers`` take part in it, or None."""
    # With destroy_unarchived, a key that is declared to decrypt but only signs would be destroyed.
    keeps_old_key = row["usage"] in NONSIGNING and bool(row["archived"] or not item["destroy_unarchived"])
    if item["split_shared"] and keeps_old_key:
        return obstacle.without(obstacle.users)
    return replace(obstacle, can_split=keeps_old_key and not item["shared_hsm"]).without(sharers)
