# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Split the keys to seal into portions, one for each call to the host.

Each portion is stored before the next is sealed, so a run that is cut off keeps its progress. A pattern can bring years
of keys at once, and validating an RSA key takes long. So a matched RSA key counts as several keys, and a full portion
takes a few seconds.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from ....module_utils._protocol.key_archive import KeyItem
from .archive_decisions import ArchiveDecision

_RSA_PREFIX = "rsa-"


def split(
    decisions: Iterable[ArchiveDecision], items: Sequence[KeyItem], capacity: int
) -> Iterator[list[ArchiveDecision]]:
    """Yield the keys in order, in portions whose weight is at most ``capacity``, or that have only one key."""
    portion: list[ArchiveDecision] = []
    total = 0
    for decision in decisions:
        is_match = bool(items[decision.index].get("_matched_by"))
        weight = _weigh_match(decision.row["algorithm"] or "") if is_match else 1
        if portion and total + weight > capacity:
            yield portion
            portion = []
            total = 0
        portion.append(decision)
        total += weight
    if portion:
        yield portion


def _weigh_match(algorithm: str) -> int:
    """Return as how many keys a match counts: 4 for RSA-2048, 13 for RSA-3072, 32 for RSA-4096, and 1 unless RSA."""
    bits = algorithm.removeprefix(_RSA_PREFIX)
    if not bits.isdecimal():
        return 1
    # The time of a primality test grows with the cube of the size.
    return max(1, 4 * int(bits) ** 3 // 2048**3)
