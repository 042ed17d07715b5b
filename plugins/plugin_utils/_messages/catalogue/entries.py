# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""All entries of the catalogue. tests/unit/test_catalogue.py compares them with the messages in the code."""

from __future__ import annotations

from dataclasses import replace

from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from . import (
    agents,
    archives,
    authorities,
    certificates,
    exports,
    incidents,
    inventory,
    keys,
    oversight,
    people,
    recovery,
    rotation,
    runs,
    services,
    staff_lists,
    stores,
    undeclared,
    vault,
)
from .entry import Kind

ENTRIES = (
    *runs.ENTRIES,
    *inventory.ENTRIES,
    *vault.ENTRIES,
    *agents.ENTRIES,
    *archives.ENTRIES,
    *recovery.ENTRIES,
    *keys.ENTRIES,
    *stores.ENTRIES,
    *rotation.ENTRIES,
    *undeclared.ENTRIES,
    *services.ENTRIES,
    *certificates.ENTRIES,
    *authorities.ENTRIES,
    *people.ENTRIES,
    *staff_lists.ENTRIES,
    *exports.ENTRIES,
    *incidents.ENTRIES,
    *oversight.ENTRIES,
)
BY_ID = {entry.id: entry for entry in ENTRIES}


def complete(message: Message) -> Message:
    """Return a message with its entry's remedy, unless it has its own. One that fails the run always has a step."""
    if message.remedy:
        return message
    entry = BY_ID[message.id]
    remedy = Remedy(entry.remedy) if entry.kind is Kind.ADVICE else offer(entry.remedy, "correct")
    return replace(message, remedy=remedy)
