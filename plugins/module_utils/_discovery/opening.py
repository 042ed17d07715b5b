# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tries passphrases on what a search has found encrypted, for its public facts.

Other people own these files and choose what a try costs. So the work of one try is bounded (see pkcs12.py), no
library gets to derive a key by itself, and the tries stop when the time of the search is over.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery.found_keys import Contents, FoundKey, read_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyUnreadable,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pkcs12


def open_closed_key(key: FoundKey, passphrases: Sequence[str], deadline: float) -> Contents:
    """What a closed key holds: itself, with facts when a passphrase fits; for PKCS#12 all its keys and certificates."""
    for passphrase in passphrases:
        if time.monotonic() >= deadline:
            break
        if key.container == "pkcs12":
            contents = _open_bundle(key, passphrase, deadline)
        else:
            contents = _open_key(key, passphrase)
        if contents is not None:
            return contents
    return Contents((key,))


def _open_bundle(key: FoundKey, passphrase: str, deadline: float) -> Contents | None:
    try:
        without_passphrase = pkcs12.read(key.sealed)
        with_passphrase = pkcs12.read(key.sealed, passphrase, lambda: time.monotonic() < deadline)
    except FormatError:
        return None
    if with_passphrase.closed == without_passphrase.closed:
        return None

    # The search has already recorded the keys and certificates that are not encrypted.
    keys = []
    for key_der in with_passphrase.keys:
        if key_der not in without_passphrase.keys:
            keys.append(replace(read_key(key_der, "pkcs12"), encrypted=True))
    if with_passphrase.closed:
        keys.append(replace(key, sealed=b""))

    certificates = [der for der in with_passphrase.certificates if der not in without_passphrase.certificates]
    return Contents(tuple(keys), tuple(certificates))


def _open_key(key: FoundKey, passphrase: str) -> Contents | None:
    try:
        if key.container == "encrypted-pkcs8":
            encrypted_der = key.sealed
            if pem.looks_like_pem(key.sealed):
                encrypted_der = pem.read_private_key_block(key.sealed).content
            facts = key_file.facts_of(pkcs12.decrypt(encrypted_der, passphrase))
        else:
            # The old encryption of PEM derives its key by one round of MD5.
            facts = key_file.facts_of(key.sealed, passphrase)
    except (FormatError, WrongPassphrase, KeyUnreadable, ValueError, TypeError, LookupError):
        return None

    facts = replace(facts, container=key.container or facts.container)
    decrypted_key = replace(key, facts=facts, error=None, sealed=b"")
    return Contents((decrypted_key,))
