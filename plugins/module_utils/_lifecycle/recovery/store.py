# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What recovery needs from a key store. The quorum, the request and the receipts are never a store's concern."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Protocol

from ..._base.model import PrivateKey
from ..._custody.release.approved_keys import RecoveredKey
from ..._custody.release.pending_requests import PendingRecovery
from ..._pki.statements.request_statement import RecoveryRequest
from ..._protocol.approvals import KeysRequest
from ..._protocol.common import FileForm, Presealing
from ..._protocol.key_recovery import KeyItem
from ..certification.store import WantedCertificate
from . import in_memory_recovery


@dataclass(frozen=True)
class KeyToInstall:
    """A recovered key, and its item of ``keys``.

    Attributes:
        certificates: The DER certificate and chain that go into the key's own file, if any.
        is_in_use: Whether it must become the key in use, in a store with several keys for each item.
        predecessors: The IDs of the keys that it has succeeded. In such a store, it takes over from any of them.
        presealing: How to seal it again, if the store will not release it later. The store may already have the key.
        form: How its former file was encoded, if the vault has a note of that.
    """

    item: KeyItem = field(repr=False)
    recovered: RecoveredKey
    certificates: tuple[bytes, ...] = field(repr=False)
    is_in_use: bool
    predecessors: tuple[str, ...] = ()
    presealing: Presealing | None = field(default=None, repr=False)
    form: FileForm | None = None

    @property
    def plaintext(self) -> PrivateKey:
        """The private key, which only a store that unwraps keys itself does not get."""
        if self.recovered.key is None:
            raise AssertionError("a key stays wrapped only for a store that has asked for that")
        return self.recovered.key


class InstallingStore(Protocol):
    """A store into which keys can be recovered. A subclass needs only ``is_installed`` and ``install``.

    Nothing is stored before ``install``, which is called after all keys of the task have been decrypted.
    """

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return whether the item's key is intact at its location; raise an error if it is not, and cannot go there.

        Args:
            new_directory: A directory that is created before ``install``, or an empty string.

        Raises:
            KeyExists: Another key is there.
        """

    def install(self, keys: Sequence[KeyToInstall]) -> None:
        """Store the keys with their usage. No key is ever overwritten."""

    def prepare_installation(self, key_id: str, pending: PendingRecovery, relay: KeysRequest) -> RecoveredKey:
        """Decrypt a key and verify it, also in check mode. A store may override this to unwrap or test it itself."""
        return in_memory_recovery.recover_key(key_id, pending, relay)

    def install_certificate(self, key_id: str, wanted: WantedCertificate) -> bool:
        """Update an installed key's certificate, if the store ``holds_certificates``; return whether that is a change.

        In check mode, the key may be missing, and the change is only predicted.
        """
        return False

    def finish_installation(self, completed: RecoveryRequest | None) -> None:
        """Remove the store's ephemeral keys for expired recovery requests, and for a completed one."""
        return


class UnwrappingStore(Protocol):
    """The destination of a new recovery request in a store that has the capability ``wraps_keys``."""

    def has_ephemeral_key(self, public_key: bytes) -> bool:
        """Return whether the store still has the ephemeral key of an earlier recovery request."""

    def generate_ephemeral_key(self, nonce: str, expires: str) -> tuple[bytes, str]:
        """Generate the RSA key that unwraps a request's keys; return its DER public key and its OAEP hash."""
