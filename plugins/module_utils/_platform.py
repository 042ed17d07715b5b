# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Differences between the systems that the collection runs on."""

from __future__ import annotations

import os


def count_cores() -> int:
    """Return the number of CPU cores that this process may use."""
    if hasattr(os, "sched_getaffinity"):  # macOS has no CPU affinity
        return len(os.sched_getaffinity(0))
    return os.cpu_count() or 1
