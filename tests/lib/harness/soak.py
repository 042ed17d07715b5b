# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Repetition counts for randomized tests (kills at random times, fuzzing): normally low, high in ``make soak``.

A finite set of cases is never sampled. The seed is fixed, so every commit draws the same inputs. KEYOPS_SEED overrides
the seed, and ``make soak`` sets that variable to a new value.
"""

from __future__ import annotations

import os

FACTOR = int(os.environ.get("KEYOPS_SOAK", "1"))
SEED = os.environ.get("KEYOPS_SEED") or "c6b91af71de2"  # any fixed text will do


def times(sample: int, soaked: int | None = None) -> int:
    """Return how often to repeat a randomized test: ``sample`` times normally, and more in a long run (``make soak``).

    A long run repeats it ``soaked`` times, or ten times ``sample`` if ``soaked`` is None.
    """
    if soaked is None or FACTOR == 1:
        return sample * FACTOR
    return max(sample, soaked * FACTOR // 10)
