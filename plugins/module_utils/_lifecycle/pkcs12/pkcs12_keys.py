# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the private keys in a PKCS#12 file, and select the one that a key reference names.

The path is enough for a file with one key. Otherwise ``#`` after the path selects a key by its friendly name or the
first digits of its key ID; never by its position in the file, which programs change.

Invariant: every certificate in the file is read, or the file is refused: an unread one might allow a key to sign.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from ..._base.errors import FormatError, KeyUnreadable, WrongPassphrase
from ..._base.formats.names import join_first
from ..._base.model import PrivateKey
from ..._pki.keys import file as key_file
from ..._pki.keys import reference
from ..._pki.keys.containers import pkcs12
from . import pkcs12_open

CONTAINER = "pkcs12"
_KEY_ID = re.compile(r"[0-9a-f]{8,64}")
#: In an error message.
_MAX_LISTED_KEYS = 10


def is_encrypted(data: bytes) -> bool:
    """Return whether any part of a PKCS#12 file is encrypted; raise KeyUnreadable if it is damaged."""
    try:
        return pkcs12.read(data).undecrypted_count > 0
    except FormatError as error:
        raise KeyUnreadable(f"not a readable PKCS#12 file: {error}") from error


@dataclass(frozen=True)
class Bundle:
    """The keys and DER certificates in a PKCS#12 file.

    Attributes:
        keys: By key ID, the friendly name (which may be empty) and the key.
        is_key_type_lost: Only cryptography could decrypt the key, which drops its exact type and its usage attribute.
    """

    keys: dict[str, tuple[str, PrivateKey]] = field(repr=False)
    certificates: tuple[bytes, ...]
    is_key_type_lost: bool = False

    def require_type(self) -> None:
        """Raise KeyUnreadable if it is unknown whether the key in this PKCS#12 file is only for signing.

        Decrypting RC2 or RC4 with cryptography drops the key type RSASSA-PSS and Windows' key usage attribute.
        """
        if self.is_key_type_lost:
            raise KeyUnreadable(
                "its private key is encrypted with a legacy cipher (RC2 or RC4), so its key usage cannot be checked; "
                "install pycryptodomex (role keyops.lifecycle.prepare), or re-export the file with openssl pkcs12"
            )

    def key(self, name: str, path: str) -> PrivateKey:
        """Return the PKCS#12 file's private key with this friendly name or key ID prefix.

        Args:
            name: The name or prefix; may be empty if there is one key.
            path: The file's path, for the error message.

        Raises:
            KeyUnreadable: No key matches, or several do; the message lists the keys.
        """
        matches = self._find_keys_by_name_or_id(name)
        if len(matches) == 1:
            return matches[0]
        if not self.keys:
            raise KeyUnreadable("the PKCS#12 file holds no private key, only certificates")
        if not reference.is_pkcs12(path):
            raise KeyUnreadable("the PKCS#12 file holds several private keys; to select one, end its name in .p12")

        problem = f"{len(matches)} of them match {name!r}" if name else "one must be selected"
        references = [f"{path}#{self._choose_selector(key_id)} (key {key_id[:16]}...)" for key_id in self.keys]
        listed = join_first(references, _MAX_LISTED_KEYS)
        raise KeyUnreadable(
            f"the PKCS#12 file holds {len(self.keys)} private keys, and {problem}. Set key to one of: {listed}"
        )

    def _find_keys_by_name_or_id(self, name: str) -> list[PrivateKey]:
        """Return the keys with this friendly name or key ID prefix, or all keys if ``name`` is empty."""
        return [key for key_id, (friendly_name, key) in self.keys.items() if _matches_key(name, key_id, friendly_name)]

    def _choose_selector(self, key_id: str) -> str:
        """Return a key's friendly name if it is unique and can be typed, or else a prefix of its key ID."""
        name = self.keys[key_id][0]
        if name and name.isprintable() and len(name) <= 100 and len(self._find_keys_by_name_or_id(name)) == 1:
            return name
        return key_id[:16]


def read(data: bytes, passphrase: str | None) -> Bundle:
    """Decrypt a PKCS#12 file, and return its keys and certificates.

    Raises:
        WrongPassphrase: The passphrase is missing or wrong.
        KeyUnreadable: The file is damaged, or a part of it cannot be decrypted.
    """
    try:
        decrypted = pkcs12_open.decrypt(data, passphrase or "")
    except WrongPassphrase as error:
        if passphrase:
            raise
        raise WrongPassphrase("the PKCS#12 file is encrypted; give its passphrase") from error

    keys: dict[str, tuple[str, PrivateKey]] = {}
    for content, attributes in zip(decrypted.contents.keys, decrypted.contents.key_attributes):
        key = key_file.load(content)
        key = replace(key, facts=replace(key.facts, container=CONTAINER))
        friendly_name = pkcs12_open.read_friendly_name(attributes) or ""
        keys.setdefault(key.facts.key_id, (friendly_name, key))
    return Bundle(keys, decrypted.contents.certificates, decrypted.is_key_rewritten)


def _matches_key(name: str, key_id: str, friendly_name: str) -> bool:
    """Return whether ``name`` is empty, a prefix of the key ID, or the friendly name."""
    if not name:
        return True
    if _KEY_ID.fullmatch(name.lower()) and key_id.startswith(name.lower()):
        return True
    return name.strip().casefold() == friendly_name.strip().casefold()
