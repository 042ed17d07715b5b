# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the code that loads keys of one kind for data_recovery."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import ExitStack
from typing import Any, Optional

from ..._base.locations.location import TOKEN, StoreKind
from ..._protocol.data_recovery import KeyItem

#: Takes items by option name, the directory with the locks or None, and a stack that closes the store. Returns each
#: private key object, with the DER certificates that the store has for it. Error messages begin with the option name.
KeyLoader = Callable[[Mapping[str, KeyItem], Optional[str], ExitStack], list[tuple[Any, list[bytes]]]]


def choose_loader(kind: StoreKind) -> KeyLoader:
    """Import and return the loader for one kind."""
    if kind is TOKEN:
        from ..tokens import decryption as tokens

        return tokens.load_keys

    from ..files import decryption as files

    return files.load_keys
