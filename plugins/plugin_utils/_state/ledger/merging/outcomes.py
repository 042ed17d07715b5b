# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a merge rule decides about some objects of the copy: to restore them, or to name them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from enum import Enum


class Reason(Enum):
    """Why an object is not restored. vault_merge returns and documents these values."""

    UNTRUSTED = "untrusted"
    REJECTED = "rejected"
    UNKNOWN_SIGNER = "unknown_signer"
    COLLISION = "collision"
    DIVERGED = "diverged"
    DESTROYED = "destroyed"
    REVIVED = "revived"
    SIGNING_KEY = "signing_key"
    DEPOSIT = "deposit"
    SUPERSEDED = "superseded"
    REPEAT = "repeat"
    LOCAL = "local"
    UNKNOWN = "unknown"


@dataclass(frozen=True)
class Restoration:
    """Objects whose content ``write`` adds to the vault.

    Attributes:
        paths: Their paths in the copy.
        subjects: The keys, certificates, hosts or owners that they are about, for messages.
    """

    paths: Sequence[str]
    write: Callable[[], object] = field(repr=False)
    subjects: Sequence[str] = ()


@dataclass(frozen=True)
class Omission:
    """Objects that are only named, by their paths in the copy."""

    paths: Sequence[str]
    reason: Reason


Outcome = Restoration | Omission
