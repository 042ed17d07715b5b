# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Identify the keys that items declare with ``shared_hsm``. Unlike shared_hsms.py, this file needs no Ansible."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass

from ...module_utils._base.locations.location import KeyLocation


@dataclass(frozen=True)
class SharedKey:
    """A key on a shared HSM. It is equal for all hosts that declare the key as shared with each other."""

    hsm: str
    identity: str


#: Returns the shared keys that a host of the inventory declares as present.
ReadSharedKeys = Callable[[str], Collection[SharedKey]]


def read_item(item: object) -> SharedKey | None:
    """Return the shared key that an item of ``keyops_keys`` or of a module declares, or None."""
    if not isinstance(item, Mapping) or not item.get("shared_hsm"):
        return None
    location = KeyLocation.parse(str(item.get("key")))
    if not location.capabilities.can_be_shared_by_hosts:
        return None
    return SharedKey(str(item["shared_hsm"]), location.identity)


def read_items(items: Iterable[object]) -> set[SharedKey]:
    """Return the shared keys that these items name, whatever their ``state``."""
    return {key for key in map(read_item, items) if key}
