# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let the way back to a previous key go on although the disk is full, as after a service's core dump.

Skip a write only where a run that is killed before it leaves a state from which the next run continues.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from ..._base import messages
from ..._base.errors import FileError
from ..._base.messages import Message


@contextmanager
def tolerate() -> Iterator[None]:
    """Report it if the block ends for lack of space, and continue after the block."""
    try:
        yield
    except FileError as error:
        if not any(step["action"] == "free_space" for step in error.remedy.steps):
            raise
        messages.report(Message("restore-not-logged", f"a restore is not on record: {error.cause}", error.remedy))
