# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the *terms* with which a certificate was ordered with those of its issuer today (``Issuer.list_terms``).

The host records them when it installs the certificate (order_notes.py). The certificate itself is not compared, because
a CA may ignore a setting, and would then get an order in every run. Without a record, nothing has changed.
"""

from __future__ import annotations

import datetime
from collections.abc import Mapping

from ...module_utils._base.formats import times
from ...module_utils._protocol.key_rotation import OrderNote
from .key_facts import ChangedTerms


def list_changed(ordered: Mapping[str, str], wanted: Mapping[str, str]) -> tuple[str, ...]:
    """Return the names of the settings that differ. One that the record lacks is not known to differ."""
    return tuple(name for name, value in wanted.items() if ordered.get(name, value) != value)


def compare(note: OrderNote | None, wanted: Mapping[str, str]) -> ChangedTerms | None:
    """Return how the terms have changed since the order that a host has noted, or None if they have not."""
    names = list_changed(note["terms"], wanted) if note else ()
    if note is None or not names:
        return None
    if note["failed_terms"] != wanted:
        return ChangedTerms(names)
    return ChangedTerms(names, times.parse(note["failed"]), note["failure_count"])


def add_failure(note: OrderNote, wanted: Mapping[str, str], now: datetime.datetime) -> OrderNote:
    """Return a note with one more failed order for the wanted terms."""
    earlier = note["failure_count"] if note["failed_terms"] == wanted else 0
    return {**note, "failed_terms": dict(wanted), "failed": times.format_time(now), "failure_count": earlier + 1}
