# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine Shamir shares into a key-encryption key (KEK). Hosts that only archive never load this file.

Shamir's scheme has no integrity check: m shares always yield *some* value. The share digests are checked beforehand
(open_key), and authenticated decryption confirms the result afterwards (cms_open).
"""

from __future__ import annotations

from ..._base.errors import FormatError, MissingLibrary, QuorumNotReached

try:
    from Cryptodome.Protocol.SecretSharing import Shamir
except ImportError:
    # Groups with m = 1 do not need Cryptodome, so combine() reports it as missing only when it is needed.
    Shamir = None


def require_library() -> None:
    """Raise MissingLibrary, before any agent is asked for a share, if Cryptodome is missing."""
    if Shamir is None:
        cause = MissingLibrary(["Cryptodome"])
        raise MissingLibrary(f"The request was not created, because this host could not recover its keys. {cause}")


def combine(threshold: int, values: list[tuple[str, ...]]) -> bytes:
    """Reconstruct the 32-byte key-encryption key from ``threshold`` Shamir shares. Surplus shares are not used.

    Args:
        values: For each share, two ``<index>-<hex>`` strings, one per half of the key; with a threshold of 1, the key
            itself in hex.

    Raises:
        MissingLibrary: The threshold is 2 or more, and Cryptodome is missing.
        QuorumNotReached: There are too few different share indexes.
        FormatError: A string is malformed.
    """
    if threshold == 1 and values:
        return _decode_hex(values[0][0], 32)

    # A share has two points with the same index: one for each 16-byte block of the KEK.
    points_by_index = {}
    for lines in values:
        points = [_parse_point(line) for line in lines]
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


def compute_share(threshold: int, values: list[tuple[str, ...]], share_index: int) -> tuple[str, ...]:
    """Compute the secret values of the Shamir share with this index from those of ``threshold`` other shares.

    A share is the value of a polynomial at the share index. Shifting every index by ``share_index`` (addition in
    GF(2^128) is XOR) gives a polynomial of the same kind, whose value at zero is the missing share. ``combine``
    computes that value.

    Raises:
        MissingLibrary, QuorumNotReached, FormatError: As for ``combine``.
    """
    if threshold == 1:
        return values[0]

    shifted = []
    for lines in values:
        points = [_parse_point(line) for line in lines]
        shifted.append(tuple(f"{index ^ share_index}-{value.hex()}" for index, value in points))

    secret = combine(threshold, shifted)
    return f"{share_index}-{secret[:16].hex()}", f"{share_index}-{secret[16:].hex()}"


def _parse_point(line: str) -> tuple[int, bytes]:
    """Parse a Shamir share's ``<index>-<hex>`` line into the share index and the 16-byte value."""
    index, _dash, value = line.partition("-")
    if not index.isascii() or not index.isdigit():
        raise FormatError("a share's value line is malformed")
    return int(index), _decode_hex(value, 16)


def _decode_hex(text: str, size: int) -> bytes:
    """Decode secret hex text of exactly ``size`` bytes, or raise a FormatError that does not reveal the text."""
    try:
        data = bytes.fromhex(text)
    except ValueError:
        # bytes.fromhex reports only a position, but the text is secret, so the error is not chained.
        raise FormatError("a share's value is not hex") from None
    if len(data) != size:
        raise FormatError("a share's value has the wrong size")
    return data
