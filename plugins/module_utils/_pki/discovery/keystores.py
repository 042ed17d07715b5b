# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the private keys in PKCS#12 files, Java keystores and PuTTY key files, without using a passphrase."""

from __future__ import annotations

from dataclasses import replace

from ..._base.errors import FormatError, KeyUnreadable
from ..keys import identity
from ..keys.containers import keystore, pkcs12, putty
from .found_keys import FoundKey, build_unread_key, read_key, read_public_facts


def read_pkcs12_file(data: bytes) -> list[FoundKey]:
    """Describe the unencrypted keys in a PKCS#12 file, and add an error entry if any part is encrypted or malformed."""
    try:
        contents = pkcs12.read(data)
    except FormatError:
        return [build_unread_key("pkcs12")]

    keys = [replace(read_key(key_der, "pkcs12"), encrypted=False) for key_der in contents.keys]
    if contents.undecrypted_count:
        keys.append(build_unread_key("pkcs12", encrypted=True, sealed=data))
    return keys


def read_java_keystore(data: bytes) -> list[FoundKey]:
    """Describe the keys in a JKS or JCEKS keystore, and add an error entry if it could not be read completely."""
    container = keystore.CONTAINERS[data[:4]]
    contents = keystore.read(data)
    keys = [_describe_by_certificate(chain[:1], container) for chain in contents.key_chains]
    if not contents.is_complete:
        keys.append(build_unread_key("keystore", container))
    return keys


def _describe_by_certificate(chain: tuple[bytes, ...], container: str) -> FoundKey:
    """Describe an encrypted key in a Java keystore by the public key in the first certificate of its chain."""
    try:
        public_key = identity.public_key_of_certificate(chain[0])
        facts = read_public_facts(identity.canonicalize(public_key), container)
    except (FormatError, IndexError):
        error = KeyUnreadable("a key in a Java keystore whose certificate cannot be read")
        return FoundKey(container, encrypted=True, error=error)
    return FoundKey(container, encrypted=True, facts=facts)


def read_putty_key(data: bytes) -> FoundKey:
    """Describe the key in a PuTTY key file by its public key, which is never encrypted."""
    encrypted = putty.is_encrypted(data)
    try:
        facts = read_public_facts(putty.extract_public_key(data), "putty")
    except FormatError as error:
        return FoundKey("putty", encrypted, error=KeyUnreadable(str(error)))
    return FoundKey("putty", encrypted, facts)
