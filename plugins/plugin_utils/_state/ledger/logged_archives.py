# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read from the event log which keys were archived.

A record is stored before its event, and no run ever deletes one: even a destroyed key keeps its record. So a key that
the log names must have a record, provided that the records are read after the log.
"""

from __future__ import annotations

from ....module_utils._pki.statements.event_statement import Event

_ACTION = "archive"
#: JSON members are sorted, so an unsigned event begins with its action.
UNSIGNED_PREFIX = f'{{"action":"{_ACTION}"'.encode()


def list_key_ids(event: Event) -> list[str]:
    """Return the IDs of the keys for which an event reports a new record."""
    if event.action != _ACTION or event.outcome != "success":
        return []
    return [key_id for key_id, detail in event.keys if key_id and detail.startswith("record ")]
