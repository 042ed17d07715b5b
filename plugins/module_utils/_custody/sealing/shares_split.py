# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Split a key-encryption key (KEK) among the agents of one group.

Each 16-byte block of the KEK gets its own polynomial in Shamir's scheme over GF(2^128). The variant is that of the
program ``ssss`` without diffusion, so ``ssss-combine -x -D`` can combine the lines without this software.
For m = 1 there is nothing to split: every agent gets the KEK, and Cryptodome is not needed.
"""

from __future__ import annotations

from ..._base.errors import FormatError, MissingLibrary

try:
    from Cryptodome.Protocol.SecretSharing import Shamir
except ImportError:
    # Groups with m = 1 do not need Cryptodome, so split() reports it as missing only when it is needed.
    Shamir = None

BLOCK_SIZE = 16


def require_library(subject: str) -> None:
    """Raise MissingLibrary, before the key ``subject`` is generated, if Cryptodome is missing."""
    if Shamir is None:
        cause = MissingLibrary(["Cryptodome"])
        raise MissingLibrary(f"{subject} was not generated, because it could not be archived. {cause}")


def split(kek: bytes, threshold: int, agents: int) -> tuple[tuple[str, ...], ...]:
    """Split a 32-byte key into Shamir shares, and return each agent's share as lines of text.

    Raises:
        MissingLibrary: The threshold is 2 or more, and Cryptodome is missing.
        FormatError: The key has another size, or 1 <= threshold <= agents <= 255 does not hold.
    """
    if len(kek) != 2 * BLOCK_SIZE or not 1 <= threshold <= agents <= 255:
        raise FormatError("a KEK of 32 bytes is split with 1 <= m <= n <= 255")
    if threshold == 1:
        return ((kek.hex(),),) * agents
    if Shamir is None:
        raise MissingLibrary(["Cryptodome"])

    first = dict(Shamir.split(threshold, agents, kek[:BLOCK_SIZE], ssss=True))
    second = dict(Shamir.split(threshold, agents, kek[BLOCK_SIZE:], ssss=True))
    shares = []
    for index in range(1, agents + 1):
        shares.append((f"{index}-{first[index].hex()}", f"{index}-{second[index].hex()}"))
    return tuple(shares)
