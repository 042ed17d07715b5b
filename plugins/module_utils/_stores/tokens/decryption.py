# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open keys on tokens, to decrypt data with. Each token gets one login."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from ..._base.errors import KeyReferenceError
from ..._base.locations import uri as uris
from ..._pki.keys import card_logins
from ..._protocol.data_recovery import KeyItem


def load_keys(items: Mapping[str, KeyItem], lock_in: str | None, stack: ExitStack) -> list[tuple[Any, list[bytes]]]:
    """Return each private key, without certificates; see ``openers.decryption.KeyLoader``."""
    requested = []
    for option, item in items.items():
        try:
            uri = uris.parse_key(item["key"])
        except KeyReferenceError as error:
            raise KeyReferenceError(f"{option}: {error.cause}", error.remedy) from error
        requested.append(card_logins.RequestedKey(option, uri, item["pin"]))
    keys = stack.enter_context(card_logins.opened(requested, lock_in))
    return [(key, []) for key in keys]
