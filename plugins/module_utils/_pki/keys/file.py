# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and serialize private key files.

Invariants:

- Anything other than exactly one complete private key raises ``KeyUnreadable`` with the cause. No parser's exception
  escapes, and no file content appears in a message.
- For speed, facts come from the public key in the file, without loading the private key, so they are only the file's
  claim. Before a key is sealed, recovered or used to sign, ``validate_and_load`` proves that the two keys match.
- A key is held in one form, PKCS#8 version 0, with the usage attribute that it came with.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Any

from ..._base import fips
from ..._base.errors import FormatError, KeyUnreadable, WrongPassphrase, record_missing_library
from ..._base.model import KeyFacts, PrivateKey
from ..._base.remedies import offer
from . import der, identity, key_validation, pem, pkcs8

try:
    from cryptography.exceptions import InternalError, UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

#: The valid PEM labels, by container.
_LABELS = {
    "pkcs8": ("PRIVATE KEY",),
    "encrypted-pkcs8": ("ENCRYPTED PRIVATE KEY",),
    "traditional": ("RSA PRIVATE KEY", "EC PRIVATE KEY", "DSA PRIVATE KEY"),
}


def read_facts(data: bytes, passphrase: str | None = None, check_match: bool = False) -> KeyFacts:
    """Return the key ID, algorithm, public key and usage of the private key in a file's content.

    Args:
        data: PEM or DER: PKCS#8, encrypted PKCS#8, PKCS#1, SEC1, DSA, or OpenSSH's format.
        passphrase: Ignored if the key is not encrypted.
        check_match: Check quickly that the private key matches the public key, except in OpenSSH's format.

    Raises:
        WrongPassphrase: The key is encrypted, and the passphrase is missing or wrong.
        KeyUnreadable: The data is not exactly one complete private key.
    """
    with _as_key_unreadable():
        source = _detect_format(data)
        if source.container == "openssh":
            # Imported lazily: most keys are in other formats.
            from .containers import openssh

            public_key = openssh.extract_public_key(source.content)
            return _build_facts(public_key, identity.read_algorithm_name(public_key), None, "openssh")
        info = _decode_key(source, passphrase)
        facts = _read_pkcs8_facts(info, source.container)
        if check_match:
            key_validation.check_public_key_matches(info, facts.public_key)
        return facts


def load(data: bytes, passphrase: str | None = None) -> PrivateKey:
    """Return the private key in a file's content as PKCS#8, unvalidated; raise WrongPassphrase or KeyUnreadable."""
    with _as_key_unreadable():
        source = _detect_format(data)
        return _build_private_key(_decode_key(source, passphrase), source.container)


def read_pkcs8_fields(data: bytes, passphrase: str | None = None) -> pkcs8.PrivateKeyInfo:
    """Return the PKCS#8 fields of the private key in a file's content, even if its algorithm is unsupported.

    Raises:
        WrongPassphrase, KeyUnreadable: As in ``read_facts``.
    """
    with _as_key_unreadable():
        return _decode_key(_detect_format(data), passphrase)


def is_encrypted(data: bytes) -> bool:
    """Return whether the private key in a file's content is encrypted; raise KeyUnreadable if there is none."""
    with _as_key_unreadable():
        return _detect_format(data).encrypted


def is_traditional(data: bytes) -> bool:
    """Return whether the private key in a file's content is PKCS#1, SEC1 or DSA; raise KeyUnreadable without one."""
    with _as_key_unreadable():
        return _detect_format(data).container == "traditional"


def check_only_key(data: bytes) -> None:
    """Raise KeyUnreadable if a key file has other PEM blocks, such as certificates, that would be lost with it."""
    with _as_key_unreadable():
        if not pem.looks_like_pem(data):
            return
        block = pem.read_private_key_block(data)
        others = [label for label in block.other_labels if not label.endswith("PARAMETERS")]
        if others:
            raise FormatError(f"the file also holds {', '.join(others)}, which would be lost")


def serialize(key: PrivateKey, passphrase: str | None = None) -> bytes:
    """Return a private key as PEM, encrypted if a passphrase is given."""
    return serialize_pkcs8(key.pkcs8, passphrase)


def serialize_pkcs8(pkcs8_key: bytes, passphrase: str | None = None) -> bytes:
    """Return a DER PKCS#8 key of any algorithm as PEM, encrypted if a passphrase is given."""
    if passphrase is None:
        return pem.write("PRIVATE KEY", pkcs8_key)
    # Imported lazily: many keys have no passphrase.
    from .containers import pbes2

    return pem.write("ENCRYPTED PRIVATE KEY", pbes2.encrypt(pkcs8_key, passphrase))


def serialize_traditional_der(key: PrivateKey) -> bytes:
    """Return an RSA key as PKCS#1, or an EC key as SEC1, in DER. Neither has encryption or a usage attribute."""
    return to_cryptography(key).private_bytes(
        serialization.Encoding.DER, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption()
    )


def serialize_traditional_pem(key: PrivateKey, passphrase: str | None) -> bytes:
    """Return the same in PEM. With a passphrase, it has OpenSSL's traditional encryption: AES, and MD5 for its key."""
    loaded = to_cryptography(key)
    form = (serialization.Encoding.PEM, serialization.PrivateFormat.TraditionalOpenSSL)
    if not passphrase:
        return loaded.private_bytes(*form, serialization.NoEncryption())
    with fips.translate("traditional PEM encryption (MD5)", "remove the item's profile", is_input_valid=True):
        return loaded.private_bytes(*form, serialization.BestAvailableEncryption(passphrase.encode()))


def bind_usage(key: PrivateKey, usage: str) -> PrivateKey:
    """Return a copy of the key whose key usage attribute is set to ``usage``."""
    info = pkcs8.bind_usage(pkcs8.parse(key.pkcs8), usage)
    return PrivateKey(pkcs8.encode(info), replace(key.facts, bound_usage=info.usage, allows_everything=False))


def from_cryptography(private_key: Any, usage: str | None = None) -> PrivateKey:
    """Convert a cryptography private key object, setting its key usage attribute if a usage is given."""
    info = pkcs8.from_cryptography(private_key)
    if usage:
        info = pkcs8.bind_usage(info, usage)
    return _build_private_key(info, "pkcs8")


def to_cryptography(key: PrivateKey) -> Any:
    """Load a key as a cryptography object; raise KeyUnreadable if the library refuses it."""
    # The attributes are removed, so that no library interprets them.
    info = pkcs8.parse(key.pkcs8)
    without_attributes = pkcs8.encode(replace(info, attributes=()))
    with _as_key_unreadable(), fips.translate_for_key(key.facts.algorithm):
        return serialization.load_der_private_key(without_attributes, None)


def validate_and_load(key: PrivateKey) -> Any:
    """Return the key's cryptography object; raise KeyUnreadable unless it is valid and matches its public key."""
    loaded = to_cryptography(key)
    with _as_key_unreadable():
        key_validation.check(loaded, pkcs8.parse(key.pkcs8), key.facts.public_key)
    return loaded


@dataclass(frozen=True)
class _KeyFile:
    """A key file's format (``KeyFacts.container``) and content: DER or, for OpenSSH, the decoded block."""

    container: str
    encrypted: bool
    content: bytes = field(repr=False)
    block: pem.PrivateKeyBlock | None = None


def _detect_format(data: bytes) -> _KeyFile:
    """Detect the format of a PEM or DER key file."""
    if not data.strip():
        raise FormatError("the file is empty")
    if not pem.looks_like_pem(data):
        return _detect_der_format(data)
    block = pem.read_private_key_block(data)
    if block.label == "OPENSSH PRIVATE KEY":
        # Imported lazily: most keys are in other formats.
        from .containers import openssh

        return _KeyFile("openssh", openssh.is_encrypted(block.content), block.content, block)
    if block.encrypted:
        return _KeyFile("traditional", True, block.content, block)
    source = _detect_der_format(block.content)
    if block.label not in _LABELS[source.container]:
        raise FormatError(f"the content of the PEM block {block.label} does not match its label")
    return replace(source, block=block)


def _detect_der_format(data: bytes) -> _KeyFile:
    """Tell PKCS#8, encrypted PKCS#8 and traditional DER keys apart; raise FormatError for anything else."""
    try:
        tags = [element.tag for element in der.read_sequence(data)]
    except FormatError as error:
        if b"AGE-SECRET-KEY-" in data:
            raise FormatError("it is an age identity file", offer("set format: age", "correct")) from error
        cause = error if der.looks_like_sequence(data) else pem.explain_missing_block(data, "PRIVATE KEY")
        raise FormatError(f"not a private key in PEM or DER: {cause}") from error

    if tags[:3] == [der.INTEGER, der.SEQUENCE, der.OCTET_STRING]:
        return _KeyFile("pkcs8", False, data)
    if tags == [der.SEQUENCE, der.OCTET_STRING]:
        return _KeyFile("encrypted-pkcs8", True, data)
    if tags[:2] in ([der.INTEGER, der.INTEGER], [der.INTEGER, der.OCTET_STRING]):
        return _KeyFile("traditional", False, data)
    if tags[:2] == [der.INTEGER, der.SEQUENCE]:
        raise FormatError(
            "it is a PKCS#12 file, which is unsupported here; extract the key with openssl pkcs12 -nocerts"
        )
    raise FormatError("the file holds no private key")


def _decode_key(source: _KeyFile, passphrase: str | None) -> pkcs8.PrivateKeyInfo:
    """Return the PKCS#8 fields of a key file, decrypting it if necessary."""
    if source.encrypted and passphrase is None:
        raise WrongPassphrase("the key is encrypted", offer("give its passphrase", "correct"))
    if source.container == "pkcs8":
        return pkcs8.parse(source.content)
    if source.container == "traditional" and not source.encrypted:
        # Imported lazily: new keys are PKCS#8.
        from .containers import traditional

        return traditional.parse(source.content)
    # Imported lazily: many keys have no passphrase.
    from .containers import key_decryption

    if source.container == "encrypted-pkcs8":
        return key_decryption.decrypt_pkcs8(source.content, passphrase or "")

    loader_name = "load_ssh_private_key" if source.container == "openssh" else "load_pem_private_key"
    text = source.block.text + b"\n" if source.block else b""
    if not source.encrypted:
        passphrase = None
    if source.container == "openssh" and fips.is_enabled():
        # Imported lazily: most hosts are not in FIPS mode.
        from . import availability

        availability.require(read_facts(text).algorithm)  # the loader's refusal looks like a missing bcrypt
    return key_decryption.load_with_cryptography(loader_name, text, passphrase)


def _build_private_key(info: pkcs8.PrivateKeyInfo, container: str) -> PrivateKey:
    """Return a key as DER PKCS#8 with its public metadata; ``container`` is its file's format."""
    facts = _read_pkcs8_facts(info, container)
    return PrivateKey(pkcs8.encode(pkcs8.convert_to_seed_form(info)), facts)


def _read_pkcs8_facts(info: pkcs8.PrivateKeyInfo, container: str) -> KeyFacts:
    """Return a PKCS#8 key's ID, algorithm, public key and usage; ``container`` is its file's format."""
    public_key = pkcs8.extract_public_key(info)
    algorithm = pkcs8.get_algorithm_name(info, public_key)
    facts = _build_facts(public_key, algorithm, info.usage, container)
    return replace(facts, allows_everything=info.allows_everything)


def _build_facts(public_key: bytes, algorithm: str, usage: str | None, container: str) -> KeyFacts:
    """Return a key's public metadata, including its key ID; ``container`` is its file's format."""
    return KeyFacts(hashlib.sha256(public_key).hexdigest(), algorithm, public_key, usage, container)


@contextlib.contextmanager
def _as_key_unreadable() -> Iterator[None]:
    """Translate the exceptions of parsers and of cryptography to KeyUnreadable."""
    try:
        yield
    except UnsupportedAlgorithm as error:
        raise KeyUnreadable("the key's type or its encryption is not supported by this host's cryptography") from error
    except FormatError as error:
        raise KeyUnreadable(f"not a readable private key: {error.cause}", error.remedy) from error
    except (ValueError, TypeError, ArithmeticError, LookupError, NotImplementedError, InternalError) as error:
        # Damaged keys cause all of these. The library's message is not repeated, because it may quote content.
        raise KeyUnreadable("not a readable private key: damaged, or of a kind that is not supported") from error
