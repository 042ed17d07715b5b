# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the last event of the log by probing O(log n) names.

The end is the last number of the unbroken sequence that starts at 1. Numbers that were claimed far ahead can mislead a
search that probes single numbers. The numbers just before a candidate must therefore all exist, or the search continues
below it. An attacker who claims that many consecutive numbers far ahead does mislead writers, but verification reports
the gap, and nothing is lost.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable

from ....module_utils._base.formats import paths
from ..vault.contract import Vault

#: How many numbers just before the end must exist.
_REQUIRED_PREDECESSORS = 16

#: Event numbers have 12 digits (docs/formats.md), so higher numbers are never probed.
_NUMBER_LIMIT = 10**12


def find_end(vault: Vault, start: int) -> int:
    """Return the last number of the unbroken sequence of events that continues after the number ``start``.

    An exponential search finds an upper bound, and the interval is then narrowed. Each query probes 8 to 16 names.
    """
    if not _find_existing(vault, [start + 1]):
        return start

    low, high = _find_bounds(vault, start)
    while True:
        low, high = _narrow_bounds(vault, low, high)
        window = range(max(start + 1, low - _REQUIRED_PREDECESSORS), low)
        present = _find_existing(vault, window)
        gap = [number for number in window if number not in present]
        if not gap:
            return low

        # A number was claimed ahead, or an event was removed, so the sequence ends before the gap.
        low = start
        high = gap[0]


def _find_bounds(vault: Vault, start: int) -> tuple[int, int]:
    """Return an event number that exists (or ``start``) and a higher one that does not, by exponential search."""
    low = start
    for power in itertools.count(step=8):
        probes = [start + 2**exponent for exponent in range(power, power + 8)]
        low, high = _find_first_missing(vault, low, probes)
        if high is not None:
            return low, high
    raise AssertionError("unreachable")


def _narrow_bounds(vault: Vault, low: int, high: int) -> tuple[int, int]:
    """Narrow the interval between an existing and a missing event number until the two are adjacent."""
    while high - low > 1:
        step = max(1, (high - low) // 16)
        probes = list(range(low + step, high, step))
        low, missing = _find_first_missing(vault, low, probes)
        if missing is not None:
            high = missing
    return low, high


def _find_first_missing(vault: Vault, low: int, probes: list[int]) -> tuple[int, int | None]:
    """Probe ascending event numbers above ``low``, and find the first that does not exist.

    Returns:
        The preceding probe (or ``low``), and the missing number. If all exist, the last probe and None.
    """
    present = _find_existing(vault, probes)
    for number in probes:
        if number not in present:
            return low, number
        low = number
    return low, None


def _find_existing(vault: Vault, numbers: Iterable[int]) -> frozenset[int]:
    """Return the given event numbers that exist in the vault, using one query."""
    numbers_by_path = {paths.event(number): number for number in numbers if number < _NUMBER_LIMIT}
    return frozenset(numbers_by_path[path] for path in vault.exists(numbers_by_path))
