# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report a file that a rotation has left, and that cannot be read. Its item's other files are still served."""

from __future__ import annotations

from ..._base import messages
from ..._base.errors import KeyopsError
from ..._base.messages import Message
from ..._base.remedies import offer


def report(path: str, key: str, error: KeyopsError) -> None:
    """Report the file at ``path``, which has the name of an old key or a successor of ``key``."""
    cause = f"{error.cause}. It is named like another key of {key}, and is not archived, re-encrypted or removed"
    move = offer("move the file to another directory", "move_file", path=path)
    correction = error.remedy + ". Otherwise " if error.remedy else "Repair it, or "
    messages.report(Message("unreadable-old-key", cause, correction + move, place=path))
