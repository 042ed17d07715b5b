# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse to recover a key whose passphrase or PIN the controller has withheld. The task's other keys are recovered."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base import withheld_secrets
from ..._base.errors import WrongPassphrase
from ..._custody.release.approved_keys import RecoveredKey
from ..._custody.release.pending_requests import PendingRecovery
from ..._protocol.approvals import KeysRequest
from ..._protocol.key_recovery import KeyItem
from .store import InstallingStore, KeyToInstall


class _WithheldDestination(InstallingStore):
    """The destination of one such key. It is neither read nor written."""

    def __init__(self, message: str) -> None:
        self._message = message

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return False, because no key can be verified without its secret."""
        return False

    def prepare_installation(self, key_id: str, pending: PendingRecovery, relay: KeysRequest) -> RecoveredKey:
        """Raise WrongPassphrase without decrypting the key."""
        raise WrongPassphrase(self._message)

    def install(self, keys: Sequence[KeyToInstall]) -> None:
        """Raise WrongPassphrase."""
        raise WrongPassphrase(self._message)


def open_all(items: Sequence[KeyItem]) -> dict[str, InstallingStore]:
    """Return, by key ID, a store for each item with a withheld secret."""
    stores: dict[str, InstallingStore] = {}
    for item in items:
        reason = withheld_secrets.find_reason(item.get("passphrase")) or withheld_secrets.find_reason(item.get("pin"))
        if reason:
            stores[item["key_id"]] = _WithheldDestination(f"{item['key']}: {reason}")
    return stores
