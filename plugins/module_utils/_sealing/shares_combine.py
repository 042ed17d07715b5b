# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Put shares together to a key-encryption key. Only agents' quorums get here; hosts that archive never load this file.

Shamir's scheme has no check of its own: m shares always give *a* value. That it is the right one is checked before by
the digests (open_key) and after by the authenticated encryption (cms_open).
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    MissingLibrary,
    QuorumNotReached,
)

try:
    from Cryptodome.Protocol.SecretSharing import Shamir
except ImportError:
    # Not noted as missing for every module: groups with m = 1 do without it. combine() says it where it is needed.
    Shamir = None


def combine(threshold: int, values: list[tuple[str, ...]]) -> bytes:
    """The 32-byte KEK from the value lines of m different agents; more than m are not used.

    Raises:
        MissingLibrary: for m >= 2 without Cryptodome.
        QuorumNotReached: when there are fewer than m different ones.
        FormatError: when the lines do not have their form.
    """
    if threshold == 1 and values:
        return _unhex(values[0][0], 32)

    # A share has two points with the same index: one for each 16-byte block of the KEK.
    points_by_index = {}
    for lines in values:
        points = [_read_point(line) for line in lines]
        indexes = [index for index, _value in points]
        if len(points) == 2 and indexes[0] == indexes[1]:
            points_by_index[indexes[0]] = points

    if len(points_by_index) < max(threshold, 1):
        raise QuorumNotReached(
            f"{threshold} shares of different agents are needed, but there are {len(points_by_index)}"
        )
    if Shamir is None:
        raise MissingLibrary(["Cryptodome"])

    chosen_indexes = sorted(points_by_index)[:threshold]
    kek = b""
    for block in (0, 1):
        block_points = [points_by_index[index][block] for index in chosen_indexes]
        kek += Shamir.combine(block_points, ssss=True)
    return kek


def work_out(threshold: int, values: list[tuple[str, ...]], share_index: int) -> tuple[str, ...]:
    """The value lines of the agent at a place of the group, from those of m others.

    A share is the value of a polynomial at the agent's place. Moved by that place, the polynomial is of the same kind,
    and its value there is what combining gives.

    Raises:
        MissingLibrary, QuorumNotReached, FormatError: as ``combine``.
    """
    if threshold == 1:
        return values[0]

    shifted = []
    for lines in values:
        points = [_read_point(line) for line in lines]
        shifted.append(tuple(f"{index ^ share_index}-{value.hex()}" for index, value in points))

    secret = combine(threshold, shifted)
    return f"{share_index}-{secret[:16].hex()}", f"{share_index}-{secret[16:].hex()}"


def _read_point(line: str) -> tuple[int, bytes]:
    index, _dash, value = line.partition("-")
    if not index.isascii() or not index.isdigit():
        raise FormatError("a share's value line is malformed")
    return int(index), _unhex(value, 16)


def _unhex(text: str, size: int) -> bytes:
    try:
        data = bytes.fromhex(text)
    except ValueError:
        # bytes.fromhex names a position only, but the chained error is left out all the same: this is secret text.
        raise FormatError("a share's value is not hex") from None
    if len(data) != size:
        raise FormatError("a share's value has the wrong size")
    return data
