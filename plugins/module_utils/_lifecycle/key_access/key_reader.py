# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the key files of a task, including PKCS#12 files, each of which is decrypted once for all its keys.

Certificates in PKCS#12 files are usage evidence for every key of the task, like those in a key's directory.
"""

from __future__ import annotations

import hashlib
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from ..._base import fips
from ..._base.errors import FormatError, KeyUnreadable, record_missing_library
from ..._base.formats import age_locations
from ..._base.fs import safe_files
from ..._base.model import KeyFacts, PrivateKey
from ..._pki.keys import file as key_file
from ..._pki.keys import key_validation, pem, pkcs8, reference
from .key_bundles import is_keystore
from .key_files import MAX_KEY_FILE_SIZE, load_validated, path_in_errors, read_content, read_facts

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

if TYPE_CHECKING:  # certificates are read only from PKCS#12 files, which are rare
    from ..._pki.usage.key_evidence import CertificateFacts


def is_encrypted(content: bytes) -> bool:
    """Return whether the key in a file's content needs a passphrase; raise KeyUnreadable if there is no key."""
    if is_keystore(content):
        return _import_pkcs12_keys().is_encrypted(content)
    return key_file.is_encrypted(content)


def _import_pkcs12_keys() -> Any:
    # Imported lazily: most keys are not in PKCS#12 files.
    from ..pkcs12 import pkcs12_keys

    return pkcs12_keys


def _load_for_decryption(content: bytes, passphrase: str | None) -> PrivateKey:
    """Load a private key to decrypt data with, accepting legacy ciphers whose decryption loses the type RSASSA-PSS."""
    try:
        return key_file.load(content, passphrase)
    except KeyUnreadable as error:
        # Imported lazily: many keys have no passphrase.
        from ..._pki.keys.containers import key_decryption

        if not isinstance(error.__cause__, key_decryption.TypeHidden):
            raise

    loader_name = "load_pem_private_key" if pem.looks_like_pem(content) else "load_der_private_key"
    info = key_decryption.load_with_cryptography(loader_name, content, passphrase)
    return key_file.load(pkcs8.encode(info))


def load_with_quick_check(key: PrivateKey) -> Any:
    """Return a key's cryptography object for decryption, after checking that it matches its public key.

    The RSA primality test is skipped where possible: it takes as long as decrypting a hundred mails, and a key that
    would fail it decrypts nothing. The result is never archived or written.
    """
    if key.facts.algorithm.startswith("rsa-") and fips.is_enabled():
        # The other checks encrypt. FIPS mode refuses that for a small key, with which it still decrypts.
        key_file.read_facts(key.pkcs8, check_match=True)
        return key_file.to_cryptography(key)

    try:
        info = pkcs8.parse(key.pkcs8)
        without_attributes = pkcs8.encode(replace(info, attributes=()))
        loaded = serialization.load_der_private_key(without_attributes, None, unsafe_skip_rsa_key_validation=True)
        key_validation.check(loaded, info, key.facts.public_key)
    except (TypeError, ValueError, UnsupportedAlgorithm, FormatError):  # cryptography before 39; or a damaged key
        return key_file.validate_and_load(key)
    return loaded


class KeyReader:
    """A reader for the key files of one task, which caches decrypted PKCS#12 files by content.

    Attributes:
        certificates: The certificates in the PKCS#12 files that were decrypted.
        decrypted_digests: The SHA-256 digests of these files.
    """

    def __init__(self, only_decrypts: bool = False) -> None:
        """Create a key file reader; ``only_decrypts`` also accepts legacy files whose key usage cannot be checked."""
        self._only_decrypts = only_decrypts
        self._bundles: dict[tuple[bytes, str | None], Any] = {}
        self.certificates: list[CertificateFacts] = []
        self.decrypted_digests: set[str] = set()

    def read_facts(self, key: str, passphrase: str | None) -> KeyFacts | None:
        """Return the public key, algorithm and usage of the key at ``path[#alias]``, or None if there is no file.

        Raises:
            KeyUnreadable, WrongPassphrase: The message starts with the path.
            FileError: The file cannot be read.
        """
        if age_locations.is_identity(key):
            return read_facts(key, None)
        path, _name = reference.parse_path_and_name(key)
        existing = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
        if existing is None:
            return None
        with path_in_errors(path):
            return self.parse_facts(existing.content, key, passphrase)

    def parse_facts(self, content: bytes, key: str, passphrase: str | None) -> KeyFacts:
        """Return the public key, algorithm and usage of the key at ``path[#alias]``, given its file's content."""
        if is_keystore(content):
            return self._load_from_pkcs12(content, key, passphrase).facts
        return key_file.read_facts(content, passphrase, check_match=True)

    def load(self, key: str, passphrase: str | None) -> PrivateKey:
        """Return the key at ``path[#alias]``, not fully validated; raise FileMissing, or as ``read_facts`` does."""
        path, _name = reference.parse_path_and_name(key)
        content = read_content(path)
        with path_in_errors(path):
            if is_keystore(content):
                return self._load_from_pkcs12(content, key, passphrase)
            if self._only_decrypts:
                return _load_for_decryption(content, passphrase)
            return key_file.load(content, passphrase)

    def load_validated(self, key: str, passphrase: str | None) -> tuple[PrivateKey, object]:
        """Load and fully validate a key, and return it with its cryptography object; raise as ``load`` does."""
        if age_locations.is_identity(key):
            return load_validated(key, None)
        loaded = self.load(key, passphrase)
        path, _name = reference.parse_path_and_name(key)
        with path_in_errors(path):
            return loaded, key_file.validate_and_load(loaded)

    def _load_from_pkcs12(self, content: bytes, key: str, passphrase: str | None) -> PrivateKey:
        """Return the key that ``path[#alias]`` selects from the content of a PKCS#12 file."""
        path, name = reference.parse_path_and_name(key)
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
        from ..._pki.usage import certificate_reading, untrusted_files

        bundle = _import_pkcs12_keys().read(content, passphrase)
        self._bundles[content, passphrase] = bundle
        source = untrusted_files.format_path(path)
        try:
            self.certificates += [certificate_reading.read_tolerantly(der, source) for der in bundle.certificates]
        except FormatError as error:
            raise KeyUnreadable(f"a certificate in the PKCS#12 file cannot be read: {error}") from error
        self.decrypted_digests.add(hashlib.sha256(content).hexdigest())
