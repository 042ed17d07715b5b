# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the key files of a task, including PKCS#12 files, each of which is decrypted once for all its keys.

Certificates in PKCS#12 files are usage evidence for every key of the task, like those in a key's directory.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyUnreadable,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_bundles import is_keystore
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    KEY_FILE_LIMIT,
    path_in_errors,
    read_content,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem, pkcs8, reference, soundness
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, PrivateKey

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)

if TYPE_CHECKING:  # certificates are read only from PKCS#12 files, which are rare
    from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts


def is_encrypted(content: bytes) -> bool:
    """Return whether the key in a file's content needs a passphrase; raise KeyUnreadable if there is no key."""
    if is_keystore(content):
        return _load_pkcs12_code().is_encrypted(content)
    return key_file.is_encrypted(content)


def _load_pkcs12_code() -> Any:
    # Imported lazily: most keys are not in PKCS#12 files.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import pkcs12_keys

    return pkcs12_keys


def _load_to_decrypt(content: bytes, passphrase: str | None) -> PrivateKey:
    """Load a key only for decrypting data, even if its legacy encryption hides whether it is RSASSA-PSS."""
    try:
        return key_file.load(content, passphrase)
    except KeyUnreadable as error:
        # Imported lazily: many keys have no passphrase.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import key_opening

        if not isinstance(error.__cause__, key_opening.TypeHidden):
            raise

    loader_name = "load_pem_private_key" if pem.looks_like_pem(content) else "load_der_private_key"
    info = key_opening.open_by_library(loader_name, content, passphrase)
    return key_file.load(pkcs8.compose(info))


def load_proven(key: PrivateKey) -> Any:
    """Return a key's cryptography object for decryption, after checking that it matches its public key.

    The RSA primality test is skipped where possible: it takes as long as decrypting a hundred mails, and a key that
    would fail it decrypts nothing. The result is never sealed or written.
    """
    try:
        info = pkcs8.parse(key.pkcs8)
        without_attributes = pkcs8.compose(replace(info, attributes=()))
        loaded = serialization.load_der_private_key(without_attributes, None, unsafe_skip_rsa_key_validation=True)
        soundness.check(loaded, info, key.facts.public_key)
    except (TypeError, ValueError, UnsupportedAlgorithm, FormatError):  # cryptography before 39; or a damaged key
        return key_file.check_fully(key)
    return loaded


class KeyReader:
    """A reader for the key files of one task, which caches decrypted PKCS#12 files by content.

    Attributes:
        certificates: The certificates in the PKCS#12 files that were decrypted.
        opened: The SHA-256 digests of these files.
    """

    def __init__(self, only_decrypts: bool = False) -> None:
        """Create a reader; with ``only_decrypts``, it loads a key even if its encryption hides whether it may sign."""
        self._only_decrypts = only_decrypts
        self._bundles: dict[tuple[bytes, str | None], Any] = {}
        self.certificates: list[CertificateFacts] = []
        self.opened: set[str] = set()

    def facts(self, key: str, passphrase: str | None) -> KeyFacts | None:
        """Return the public facts of the key with this reference, or None if its file does not exist.

        Raises:
            KeyUnreadable, WrongPassphrase: The message starts with the path.
            FileError: The file cannot be read.
        """
        path, _name = reference.parse_stored(key)
        existing = safe_files.read_key_file(path, KEY_FILE_LIMIT)
        if existing is None:
            return None
        with path_in_errors(path):
            return self.facts_in(existing.content, key, passphrase)

    def facts_in(self, content: bytes, key: str, passphrase: str | None) -> KeyFacts:
        """Return the public facts of the key with this reference, given the content of its file."""
        if is_keystore(content):
            return self._from_bundle(content, key, passphrase).facts
        return key_file.facts_of(content, passphrase, compare=True)

    def load(self, key: str, passphrase: str | None) -> PrivateKey:
        """Return the key with this reference, without full validation; raise FileMissing, or as ``facts`` does."""
        path, _name = reference.parse_stored(key)
        content = read_content(path)
        with path_in_errors(path):
            if is_keystore(content):
                return self._from_bundle(content, key, passphrase)
            if self._only_decrypts:
                return _load_to_decrypt(content, passphrase)
            return key_file.load(content, passphrase)

    def load_sound(self, key: str, passphrase: str | None) -> tuple[PrivateKey, object]:
        """Load and fully validate a key, and return it with its cryptography object; raise as ``load`` does."""
        loaded = self.load(key, passphrase)
        path, _name = reference.parse_stored(key)
        with path_in_errors(path):
            return loaded, key_file.check_fully(loaded)

    def _from_bundle(self, content: bytes, key: str, passphrase: str | None) -> PrivateKey:
        """Return the key with this reference from the content of a PKCS#12 file."""
        path, name = reference.parse_stored(key)
        if (content, passphrase) not in self._bundles:
            self._cache_pkcs12(content, path, passphrase)

        bundle = self._bundles[content, passphrase]
        if not self._only_decrypts:
            bundle.require_type()
        private_key: PrivateKey = bundle.key(name, path)
        return private_key

    def _cache_pkcs12(self, content: bytes, path: str, passphrase: str | None) -> None:
        """Decrypt and cache a PKCS#12 file, and collect its certificates."""
        # Imported lazily: most keys are not in PKCS#12 files.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading, reading

        bundle = _load_pkcs12_code().read(content, passphrase)
        self._bundles[content, passphrase] = bundle
        source = reading.show(path)
        try:
            self.certificates += [certificate_reading.read_tolerantly(der, source) for der in bundle.certificates]
        except FormatError as error:
            raise KeyUnreadable(f"a certificate in the PKCS#12 file cannot be read: {error}") from error
        self.opened.add(hashlib.sha256(content).hexdigest())
