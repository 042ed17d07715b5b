# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the expiry of an issuing CA when the run ends, and only if it needs a person.

A run may ask a CA before it reaches the CA's own item. An item with an issuer is renewed when it is due, so nobody
needs notice of that. An overdue CA is a problem unless the run has renewed it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator

from ...module_utils._base import messages
from ...module_utils._base.messages import Message
from .._ansible import late_warnings, run_notes

#: By the ID of a message, the topic of the note that withdraws it.
_TOPICS = {"expiring-issuing-ca": "CA with an issuer", "overdue-issuing-ca": "renewed CA"}


def note_item(key_id: str, is_renewed: bool) -> None:
    """Note that the run has an item with an issuer for a CA's key."""
    run_notes.add(f"{_TOPICS['expiring-issuing-ca']} {key_id}", key_id)
    if is_renewed:
        run_notes.add(f"{_TOPICS['overdue-issuing-ca']} {key_id}", key_id)


def report(found: Iterable[Message]) -> None:
    """Report a CA's messages, and hold back those that its item may withdraw."""
    for message in found:
        if message.id in _TOPICS:
            late_warnings.report_unless_noted(f"{_TOPICS[message.id]} {message.key_id}", message)
        else:
            messages.report(message)


@contextlib.contextmanager
def reporting() -> Iterator[None]:
    """Pass the messages of a block to ``report``, even if it fails."""
    found: list[Message] = []
    try:
        with messages.hold() as found:
            yield
    finally:
        report(found)
