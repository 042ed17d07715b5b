# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load keys from files, to decrypt data with."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any

from ..._base.errors import FileMissing, KeyNotFound, KeyopsError
from ..._lifecycle.key_access.key_reader import KeyReader, load_with_quick_check
from ..._protocol.data_recovery import KeyItem


def load_keys(items: Mapping[str, KeyItem], lock_in: str | None, stack: ExitStack) -> list[tuple[Any, list[bytes]]]:
    """Return each private key with its certificates from PKCS#12 files; see ``openers.decryption.KeyLoader``."""
    reader = KeyReader(only_decrypts=True)
    keys = []
    for option, item in items.items():
        try:
            key = reader.load(item["key"], item["passphrase"])
            certificates = [facts.der for facts in reader.certificates if facts.key_id == key.facts.key_id]
            keys.append((load_with_quick_check(key), certificates))
        except FileMissing as error:
            raise KeyNotFound(f"{option}: there is no key at {item['key']}") from error
        except KeyopsError as error:
            raise type(error)(f"{option}: {error.cause}", error.remedy) from error
    return keys
