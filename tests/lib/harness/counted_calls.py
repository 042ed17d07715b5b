# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Measure work by counting function calls, which gives the same number on every machine."""

from __future__ import annotations

import itertools
import sys
from collections.abc import Callable


def count_calls(work: Callable[[], object]) -> int:
    """Run ``work`` and return the number of Python function calls during the run."""
    counter = itertools.count()

    def count_call(_frame: object, event: str, _argument: object) -> None:
        """Advance the counter on each function call, as a hook for ``sys.setprofile``."""
        if event == "call":
            next(counter)

    previous_profiler = sys.getprofile()
    sys.setprofile(count_call)
    try:
        work()
    finally:
        sys.setprofile(previous_profiler)
    return next(counter)
