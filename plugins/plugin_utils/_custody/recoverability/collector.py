# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Pause the garbage collector while millions of long-lived objects are created.

Each time the number of objects has grown by a quarter, Python scans them all for unreachable cycles. An audit creates
no such cycles, yet the scans took a fifth of its time. Objects outside cycles are still freed immediately.
"""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def pause_garbage_collector() -> Iterator[None]:
    """Disable the garbage collector temporarily. Use this as a context manager or as a decorator."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
