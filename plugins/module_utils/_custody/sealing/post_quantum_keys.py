# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Generate, load and serialize the ML-KEM keys (FIPS 203) of the post-quantum layer.

Key files are read like a host's (_pki/keys/post_quantum.py), but cryptography 48 is enough for the layer.
Only the functions that raise MissingLibrary need a library with ML-KEM.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from ..._base.algorithms import BY_NAME
from ..._base.errors import FormatError, KeyUnreadable, MissingLibrary, record_missing_library
from ..._pki.keys import file as key_file
from ..._pki.keys import identity, pkcs8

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
    public_key_size: int
    ciphertext_size: int
    derivations: tuple[tuple[str, str], ...]

    @property
    def oid(self) -> str:
        """The OID of the key type and of the KEM."""
        return BY_NAME[self.name].oid


_HKDF_SHA256 = ("1.2.840.113549.1.9.16.3.28", "SHA256")
_HKDF_SHA384 = ("1.2.840.113549.1.9.16.3.29", "SHA384")
#: In ascending order of strength.
KEMS = (
    Kem("ml-kem-768", 1184, 1088, (_HKDF_SHA256,)),
    # CNSA 2.0 requires SHA-384, but OpenSSL writes SHA-256 for this parameter set too.
    Kem("ml-kem-1024", 1568, 1568, (_HKDF_SHA384, _HKDF_SHA256)),
)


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
    import_library()
    return BY_NAME[algorithm].get_key_class("Private").generate()


def read_file(content: bytes, passphrase: str | None) -> Any:
    """Load an ML-KEM private key from the content of a key file.

    Raises:
        WrongPassphrase: The passphrase does not decrypt the file.
        KeyUnreadable: The content is not an ML-KEM key with its seed.
        HalvesDiffer: The seed and the expanded key are different keys.
        MissingLibrary: The installed cryptography does not support ML-KEM.
    """
    info = key_file.read_pkcs8_fields(content, passphrase)
    if info.algorithm_oid not in [kem.oid for kem in KEMS]:
        raise KeyUnreadable("it is not an ML-KEM-768 or ML-KEM-1024 key")

    import_library()
    try:
        pkcs8.extract_public_key(info)  # validates the key
    except FormatError as error:
        raise KeyUnreadable(f"the ML-KEM key is damaged: {error}") from error
    return load(pkcs8.encode(pkcs8.convert_to_seed_form(info)))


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


def read_algorithm_name(private_key: Any) -> str:
    """Return the parameter set of a private key, such as ``ml-kem-768``."""
    return identity.read_algorithm_name(encode_public_key(private_key))


def is_weaker(name: str, other: str) -> bool:
    """Return whether the first of two parameter sets has the lower security level."""
    names = [kem.name for kem in KEMS]
    return names.index(name) < names.index(other)


def advise_new_keys(algorithm: str) -> str:
    """Return how an agent gets another parameter set. Only a handover gives their existing shares the new layer."""
    return (
        f"run keyops-agent enrol NAME --algorithm post_quantum {algorithm} --dir NEW, and keep the old directory. "
        "With the new agent.yml in the recovery group, the playbook agents has the shares handed over to the new keys"
    )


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
