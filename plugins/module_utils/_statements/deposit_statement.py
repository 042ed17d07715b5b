# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What an owner says of a deposit, and the escrow agency of having it (docs/formats.md).

Invariants: the manifest names every object of the deposit by one digest, so nothing can be added, changed or left out
without its signature. The receipt names that digest: it is about this deposit and no other.
"""

from __future__ import annotations

from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import (
    Digest,
    Head,
    Label,
    Statement,
    Time,
)


@dataclass(frozen=True)
class Manifest(Statement):
    """What a deposit holds.

    Attributes:
        group: name of the recovery group that can open its keys.
        created: when it was written.
        keys: how many.
        objects: how many objects; ``digest`` is over their names and contents.
        log_head: the head of the owner's event log then.
        left_out: what the owner's vault has beside, a sentence each.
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
    """The escrow agency's word that it has a deposit, whole. ``deposited`` is when the owner wrote it."""

    FORMAT = "deposit-receipt"
    PAYLOAD_TYPE = "application/vnd.keyops.deposit-receipt.v1+json"

    group: Label
    created: Time
    deposited: Time
    keys: int
    digest: Digest
