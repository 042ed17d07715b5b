# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The owner's manifest of an escrow deposit, and the escrow agency's receipt for it (docs/formats.md).

Invariants: one digest in the manifest covers every object of the deposit, so nothing can be added, changed or left out
without a new signature. The receipt names that digest, and so applies to this deposit and no other.
"""

from __future__ import annotations

from dataclasses import dataclass

from .codec import Digest, Head, Label, Statement, Time


@dataclass(frozen=True)
class Manifest(Statement):
    """The owner's signed description of an escrow deposit.

    Attributes:
        group: The name of the recovery group that can recover the deposited keys.
        keys: The number of keys.
        objects: The number of objects.
        digest: The digest of the objects' names and contents.
        log_head: The head of the owner's event log when the deposit was written.
        left_out: What the owner's vault has in addition to the deposit, one sentence per item.
    """

    FORMAT = "deposit"
    PAYLOAD_TYPE = "application/vnd.keyops.deposit.v1+json"

    group: Label
    created: Time
    keys: int
    objects: int
    digest: Digest
    log_head: Head
    left_out: tuple[str, ...]


@dataclass(frozen=True)
class DepositReceipt(Statement):
    """The escrow agency's signed confirmation that it has a complete deposit.

    Attributes:
        deposited: The time at which the owner wrote the deposit.
    """

    FORMAT = "deposit-receipt"
    PAYLOAD_TYPE = "application/vnd.keyops.deposit-receipt.v1+json"

    group: Label
    created: Time
    deposited: Time
    keys: int
    digest: Digest
