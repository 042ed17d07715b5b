# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the permanent bans of compromised keys. standing.py answers which keys are banned."""

from __future__ import annotations

from collections.abc import Mapping

from .....module_utils._base.formats import paths
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-ban/1"


def add(vault: Vault, hosts: Mapping[str, str], reason: str) -> None:
    """Ban compromised keys permanently.

    Args:
        hosts: By ID of each key to ban, the compromised host that had it, or an empty string.
    """
    objects = {}
    for key_id, host in hosts.items():
        objects[paths.ban(key_id)] = notes.dump(_FORMAT, key_id=key_id, reason=reason, host=host)
    vault.create(objects)


def parse(content: bytes) -> dict[str, str] | None:
    """Return the ``key_id``, ``reason``, ``host`` and ``created`` of a stored ban, or None if it is damaged."""
    return notes.load(content, _FORMAT, ("key_id", "reason", "host"))
