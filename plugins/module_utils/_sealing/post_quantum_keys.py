# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, load and serialize ML-KEM keys (FIPS 203).

A key file holds the key as its seed (RFC 9935), which every library with ML-KEM can read. OpenSSL writes another form
by default. Only the functions that raise MissingLibrary need a library with ML-KEM.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyUnreadable,
    MissingLibrary,
    record_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pkcs8

try:
    import cryptography
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class Kem:
    """A parameter set of ML-KEM (FIPS 203).

    Attributes:
        derivations: The OID and hash name of each accepted HKDF (RFC 8619). The first is used for new messages.
    """

    name: str
    oid: str
    public_key_size: int
    ciphertext_size: int
    derivations: tuple[tuple[str, str], ...]


_HKDF_SHA256 = ("1.2.840.113549.1.9.16.3.28", "SHA256")
_HKDF_SHA384 = ("1.2.840.113549.1.9.16.3.29", "SHA384")
KEMS = (
    Kem("ml-kem-768", "2.16.840.1.101.3.4.4.2", 1184, 1088, (_HKDF_SHA256,)),
    # CNSA 2.0 requires SHA-384, but OpenSSL writes SHA-256 for this parameter set too.
    Kem("ml-kem-1024", "2.16.840.1.101.3.4.4.3", 1568, 1568, (_HKDF_SHA384, _HKDF_SHA256)),
)
#: The tag [0], which marks a private key in seed-only form.
_SEED_TAG = 0x80
_SEED_SIZE = 64


@lru_cache(maxsize=1)
def import_library() -> Any:
    """Import cryptography's ML-KEM module, check that it works, and return it.

    Raises:
        MissingLibrary: The installed cryptography, or the OpenSSL that it uses, does not support ML-KEM.
    """
    try:
        from cryptography.hazmat.primitives.asymmetric import mlkem

        mlkem.MLKEM768PrivateKey.generate()
    except (ImportError, UnsupportedAlgorithm) as error:
        raise MissingLibrary(
            "the post-quantum layer needs cryptography 48 or later, built with ML-KEM; this machine has "
            f"{cryptography.__version__}. Install a newer one with pip"
        ) from error
    return mlkem


def generate(algorithm: str) -> Any:
    """Generate an ``ml-kem-768`` or ``ml-kem-1024`` private key.

    Raises:
        MissingLibrary: The installed cryptography does not support ML-KEM.
    """
    mlkem = import_library()
    class_names = {"ml-kem-768": "MLKEM768PrivateKey", "ml-kem-1024": "MLKEM1024PrivateKey"}
    key_class = getattr(mlkem, class_names[algorithm])
    return key_class.generate()


def read_file(content: bytes, passphrase: str | None) -> Any:
    """Load an ML-KEM private key from the content of a key file.

    Raises:
        WrongPassphrase: The passphrase does not decrypt the file.
        KeyUnreadable: The content is not an ML-KEM key in seed-only form.
        MissingLibrary: The installed cryptography does not support ML-KEM.
    """
    info = key_file.read_pkcs8_fields(content, passphrase)
    if info.algorithm_oid not in [kem.oid for kem in KEMS]:
        raise KeyUnreadable("it is not an ML-KEM-768 or ML-KEM-1024 key")

    seed_header = bytes((_SEED_TAG, _SEED_SIZE))
    if info.key[:2] != seed_header or len(info.key) != _SEED_SIZE + 2:
        raise KeyUnreadable(
            "the ML-KEM key is not in seed-only form. Convert it with OpenSSL 3.5 or later: openssl pkey -in OLD "
            "-out NEW -aes256 -provparam ml-kem.output_formats=seed-only. If it has no seed, generate a new key"
        )
    return load(pkcs8.encode(info))


def load(private_key_info: bytes) -> Any:
    """Load an ML-KEM private key from a DER PrivateKeyInfo in seed-only form. The key type is not checked.

    Raises:
        MissingLibrary: The installed cryptography does not support ML-KEM.
        FormatError: The key cannot be loaded.
    """
    import_library()
    try:
        return serialization.load_der_private_key(private_key_info, None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise FormatError("it is not an ML-KEM key in seed-only form") from error


def dump(private_key: Any) -> bytes:
    """Serialize an ML-KEM private key as an unencrypted DER PrivateKeyInfo in seed-only form."""
    encoding = serialization.Encoding.DER
    form = serialization.PrivateFormat.PKCS8
    encoded: bytes = private_key.private_bytes(encoding, form, serialization.NoEncryption())
    return encoded


def encode_public_key(private_key: Any) -> bytes:
    """Return the DER SubjectPublicKeyInfo of a private key."""
    public_key = private_key.public_key()
    spki: bytes = public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    return spki


@lru_cache(maxsize=256)  # every key of a batch has the same few agents
def load_public_key(public_key: bytes) -> Any:
    """Load an ML-KEM public key from a DER SubjectPublicKeyInfo.

    Raises:
        MissingLibrary: The installed cryptography does not support ML-KEM.
        FormatError: The key is invalid.
    """
    import_library()
    try:
        return serialization.load_der_public_key(public_key)
    except (ValueError, UnsupportedAlgorithm) as error:
        raise FormatError("the ML-KEM public key is invalid") from error
