# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The key files that a task names, PKCS#12 files among them. They are only read, a PKCS#12 file once for all its keys.

The certificates in PKCS#12 files are evidence about every key of the task, as those that lie beside a key are.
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
    """Whether the key in a file's content needs a passphrase; raises KeyUnreadable when it holds none."""
    if is_keystore(content):
        return _load_pkcs12_code().is_encrypted(content)
    return key_file.is_encrypted(content)


def _load_pkcs12_code() -> Any:
    # Not at the top: see above.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._delivery import pkcs12_keys

    return pkcs12_keys


def _load_to_decrypt(content: bytes, passphrase: str | None) -> PrivateKey:
    try:
        return key_file.load(content, passphrase)
    except KeyUnreadable as error:
        # Not at the top: many keys have no passphrase.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.containers import key_opening

        if not isinstance(error.__cause__, key_opening.TypeHidden):
            raise

    loader_name = "load_pem_private_key" if pem.looks_like_pem(content) else "load_der_private_key"
    info = key_opening.open_by_library(loader_name, content, passphrase)
    return key_file.load(pkcs8.compose(info))


def load_proven(key: PrivateKey) -> Any:
    """The cryptography object of a key, with halves that belong together.

    Whether the factors of an RSA key are prime is not looked at where that can be left out: it takes as long as a
    hundred mails, and a key with others opens nothing. Nothing is ever sealed or written with these.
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
    """The key files of one task. The same content of a PKCS#12 file is decrypted once.

    Attributes:
        certificates: those in the PKCS#12 files that were opened.
        opened: SHA-256 of these files.
    """

    def __init__(self, only_decrypts: bool = False) -> None:
        """With ``only_decrypts``, a key is loaded even if its encryption hides whether it may sign."""
        self._only_decrypts = only_decrypts
        self._bundles: dict[tuple[bytes, str | None], Any] = {}
        self.certificates: list[CertificateFacts] = []
        self.opened: set[str] = set()

    def facts(self, key: str, passphrase: str | None) -> KeyFacts | None:
        """The public facts of the key that a reference names, or None when there is no such file.

        Raises:
            KeyUnreadable, WrongPassphrase: with the path in front.
            FileError: when it cannot be read.
        """
        path, _name = reference.parse_stored(key)
        existing = safe_files.read_key_file(path, KEY_FILE_LIMIT)
        if existing is None:
            return None
        with path_in_errors(path):
            return self.facts_in(existing.content, key, passphrase)

    def facts_in(self, content: bytes, key: str, passphrase: str | None) -> KeyFacts:
        """The same from the content of its file, without the path in front."""
        if is_keystore(content):
            return self._from_bundle(content, key, passphrase).facts
        return key_file.facts_of(content, passphrase, compare=True)

    def load(self, key: str, passphrase: str | None) -> PrivateKey:
        """The key itself, not fully checked; raises as ``facts``, and FileMissing when there is no such file."""
        path, _name = reference.parse_stored(key)
        content = read_content(path)
        with path_in_errors(path):
            if is_keystore(content):
                return self._from_bundle(content, key, passphrase)
            if self._only_decrypts:
                return _load_to_decrypt(content, passphrase)
            return key_file.load(content, passphrase)

    def load_sound(self, key: str, passphrase: str | None) -> tuple[PrivateKey, object]:
        """The key fully checked, and its cryptography object; raises as ``load``."""
        loaded = self.load(key, passphrase)
        path, _name = reference.parse_stored(key)
        with path_in_errors(path):
            return loaded, key_file.check_fully(loaded)

    def _from_bundle(self, content: bytes, key: str, passphrase: str | None) -> PrivateKey:
        """The key in a PKCS#12 file that a reference names."""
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
