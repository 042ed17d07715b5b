# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The contract between the lifecycle and a kind of key store.

Each operation is written once, in the package that declares its protocol. A store implements the protocols that it
can, and an operation that it lacks fails with one error. Other differences are in capabilities.py.

| operation                 | protocol        | lifecycle                                       |
|---------------------------|-----------------|-------------------------------------------------|
| generate, remove          | GeneratingStore | _lifecycle/generation/, with _lifecycle/key_access/key_removal.py   |
| prove                     | ProvingStore    | _lifecycle/certification/                                 |
| seal                      | SealingStore    | _lifecycle/archiving/                                     |
| install                   | InstallingStore | _lifecycle/recovery/                                  |
| activate                  | RotatingStore   | _lifecycle/rotation/key_switch.py                         |
| restore                   | RestoringStore  | _lifecycle/rotation/key_restore.py                        |
| inspect                   | InspectingStore | _lifecycle/inspection/                                    |

A store without InspectingStore is inspected through RotatingStore (_lifecycle/inspection/rotating_stores.py).

Every store keeps these promises, which tests/unit/stores/ checks with a kill after each durable step:

1. A new key appears completely or not at all, and never replaces another.
2. A key is destroyed only with a permit for that key.
3. While a successor is activated, the location in use always holds the old key or the new one.
4. Repeating an interrupted call completes it.

No flow imports this file, because a module ships to hosts everything that its imports reach.
"""

from __future__ import annotations

from typing import Protocol, runtime_checkable

from .._lifecycle.archiving.store import SealingStore
from .._lifecycle.certification.store import ProvingStore
from .._lifecycle.generation.store import GeneratingStore
from .._lifecycle.recovery.store import InstallingStore
from .._lifecycle.rotation.store import RestoringStore, RotatingStore


@runtime_checkable
class SigningKeyStore(GeneratingStore, ProvingStore, RotatingStore, Protocol):
    """A store for keys that are generated, certified, rotated and removed, but never leave it."""


@runtime_checkable
class KeyStore(SigningKeyStore, SealingStore, InstallingStore, Protocol):
    """A store whose decryption keys can also be archived and recovered."""


@runtime_checkable
class ReversibleKeyStore(KeyStore, RestoringStore, Protocol):
    """A store that can also undo a rotation. Its kind has the capability ``can_restore_previous_key``."""
