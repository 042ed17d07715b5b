# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The CPU time of descendants that their parents do not wait for, such as SSH masters. ``getrusage`` omits it."""

from __future__ import annotations

import ctypes
import os
from pathlib import Path

_PR_SET_CHILD_SUBREAPER = 36


class Orphans:
    """The descendants that lose their parent from now on. This process adopts them, and never collects their status."""

    def __init__(self) -> None:
        if ctypes.CDLL(None, use_errno=True).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
            raise OSError(ctypes.get_errno(), "cannot adopt orphaned processes")
        self._earlier_children = _list_children()

    def read_cpu(self) -> float:
        """Return the seconds that they have used so far, whether they still run or have exited."""
        ticks = 0
        for pid in _list_children() - self._earlier_children:
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            ticks += sum(map(int, fields[11:15]))  # utime, stime, cutime and cstime
        return ticks / os.sysconf("SC_CLK_TCK")


def _list_children() -> set[str]:
    return set(Path(f"/proc/self/task/{os.getpid()}/children").read_text().split())
