# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The private keys in a PKCS#12 file, and which of them a key reference means.

A file with one key needs nothing more than its path. Of several, ``#`` behind the path names one: by its friendly name,
or by the first digits of its key ID. Nothing is chosen by its place in the file, which programs change.

Invariant: all certificates in the file are read, or the file is an error: one that stayed closed may let a key sign.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import pkcs12_open
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyUnreadable,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import pkcs12
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey

CONTAINER = "pkcs12"
_KEY_ID = re.compile(r"[0-9a-f]{8,64}")
#: In a message.
_MOST_NAMED = 10


def is_encrypted(data: bytes) -> bool:
    """Whether something in the PKCS#12 file is encrypted.

    Raises:
        KeyUnreadable: it is damaged.
    """
    try:
        return pkcs12.read(data).closed > 0
    except FormatError as error:
        raise KeyUnreadable(f"not a readable PKCS#12 file: {error}") from error


@dataclass(frozen=True)
class Bundle:
    """What a PKCS#12 file holds.

    Attributes:
        keys: by key ID, each with its friendly name or an empty text.
        certificates: DER of all of them.
        hides_type: only cryptography could decrypt its key, which drops the key's exact type and its usage attribute.
    """

    keys: dict[str, tuple[str, PrivateKey]] = field(repr=False)
    certificates: tuple[bytes, ...]
    hides_type: bool = False

    def require_type(self) -> None:
        """Raise KeyUnreadable if a key that may only sign (RSASSA-PSS, a Windows mark) would look like any other."""
        if self.hides_type:
            raise KeyUnreadable(
                "its private key is encrypted with a legacy cipher (RC2 or RC4), so its key usage cannot be checked; "
                "install pycryptodomex (role keyops.lifecycle.prepare), or re-export the file with openssl pkcs12"
            )

    def key(self, name: str, path: str) -> PrivateKey:
        """The key that is meant.

        Args:
            name: what stands behind ``#`` in the reference; may be empty when there is one key.
            path: of the file, for the message.

        Raises:
            KeyUnreadable: there is none, or it could be several; the message lists them.
        """
        matches = self._find_matches(name)
        if len(matches) == 1:
            return matches[0]
        if not self.keys:
            raise KeyUnreadable("the PKCS#12 file holds no private key, only certificates")

        problem = f"{len(matches)} of them match {name!r}" if name else "one must be selected"
        references = [f"{path}#{self._name_of(key_id)} (key {key_id[:16]}...)" for key_id in self.keys]
        listed = ", ".join(references[:_MOST_NAMED])
        if len(references) > _MOST_NAMED:
            listed += f", and {len(references) - _MOST_NAMED} more"
        raise KeyUnreadable(
            f"the PKCS#12 file holds {len(self.keys)} private keys, and {problem}. Set key to one of: {listed}"
        )

    def _find_matches(self, name: str) -> list[PrivateKey]:
        return [key for key_id, (friendly_name, key) in self.keys.items() if _fits(name, key_id, friendly_name)]

    def _name_of(self, key_id: str) -> str:
        """Its friendly name where that means no other key, and can be typed."""
        name = self.keys[key_id][0]
        if name and name.isprintable() and len(name) <= 100 and len(self._find_matches(name)) == 1:
            return name
        return key_id[:16]


def read(data: bytes, passphrase: str | None) -> Bundle:
    """What the file holds.

    Raises:
        WrongPassphrase: it is missing, or does not open the file.
        KeyUnreadable: the file is damaged, or something in it stays closed.
    """
    try:
        decrypted = pkcs12_open.read_whole(data, passphrase or "")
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


def _fits(name: str, key_id: str, friendly_name: str) -> bool:
    if not name:
        return True
    if _KEY_ID.fullmatch(name.lower()) and key_id.startswith(name.lower()):
        return True
    return name.strip().casefold() == friendly_name.strip().casefold()
