# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Try passphrases on the encrypted keys that a search found, to read their public facts.

Other users own these files and choose the cost of each attempt. Therefore the work of one attempt is limited (see
pkcs12.py), no library is allowed to run a costly key derivation by itself, and attempts stop at the search's deadline.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from dataclasses import replace

from ..._base.errors import AlgorithmUnavailable, FormatError, HalvesDiffer, KeyUnreadable
from ..keys import file as key_file
from ..keys import pem
from ..keys.containers import pkcs12
from .found_keys import Contents, FoundKey, read_key


def try_passphrases(key: FoundKey, passphrases: Sequence[str], deadline: float) -> Contents:
    """Try each passphrase on an encrypted key or PKCS#12 file until one works or the deadline passes.

    Returns:
        The key, now described by its public key and algorithm, or the keys and certificates of a PKCS#12 file. If no
        passphrase works, the result contains the key unchanged.
    """
    for passphrase in passphrases:
        if time.monotonic() >= deadline:
            break
        if key.container == "pkcs12":
            contents = _decrypt_pkcs12(key, passphrase, deadline)
        else:
            contents = _decrypt_key(key, passphrase)
        if contents is not None:
            return contents
    return Contents((key,))


def _decrypt_pkcs12(key: FoundKey, passphrase: str, deadline: float) -> Contents | None:
    """Return the keys and certificates that a passphrase decrypts in a PKCS#12 file, or None if it decrypts nothing."""
    try:
        without_passphrase = pkcs12.read(key.encrypted_data)
        with_passphrase = pkcs12.read(key.encrypted_data, passphrase, lambda: time.monotonic() < deadline)
    except FormatError:
        return None
    if with_passphrase.undecrypted_count == without_passphrase.undecrypted_count:
        return None

    # The search has already recorded the keys and certificates that are not encrypted.
    keys = []
    for key_der in with_passphrase.keys:
        if key_der not in without_passphrase.keys:
            keys.append(replace(read_key(key_der, "pkcs12"), encrypted=True))
    if with_passphrase.undecrypted_count:
        keys.append(replace(key, encrypted_data=b""))

    certificates = [der for der in with_passphrase.certificates if der not in without_passphrase.certificates]
    return Contents(tuple(keys), tuple(certificates))


def _decrypt_key(key: FoundKey, passphrase: str) -> Contents | None:
    """Decrypt a PKCS#8 or traditional PEM key to learn its public key and algorithm; return None if that fails."""
    try:
        if key.container == "encrypted-pkcs8":
            encrypted_der = key.encrypted_data
            if pem.looks_like_pem(key.encrypted_data):
                encrypted_der = pem.read_private_key_block(key.encrypted_data).content
            facts = key_file.read_facts(pkcs12.decrypt(encrypted_der, passphrase))
        else:
            # Traditional PEM encryption derives its key with one round of MD5, so the cost is fixed.
            facts = key_file.read_facts(key.encrypted_data, passphrase)
    except KeyUnreadable as error:
        if not error.algorithm and not isinstance(error, (HalvesDiffer, AlgorithmUnavailable)):
            return None
        # The passphrase is not the cause, so the key must not be reported as needing one.
        return Contents((replace(key, error=error, encrypted_data=b""),))
    except (FormatError, ValueError, TypeError, LookupError):
        return None

    facts = replace(facts, container=key.container or facts.container)
    decrypted_key = replace(key, facts=facts, error=None, encrypted_data=b"")
    return Contents((decrypted_key,))
