# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt a whole PKCS#12 file from any program.

Unlike the search of a host (pkcs12.py), this requires that a MAC verifies and that every part is decrypted. No part is
decrypted before the MAC has shown that the file's author knew the password; without a MAC, the time is limited.
On a host without Cryptodome, cryptography decrypts RC2 and RC4, after their iteration counts have been checked.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..._base.errors import FormatError, KeyUnreadable, WrongPassphrase, record_missing_library
from ..._pki.keys import ber, der, pem
from ..._pki.keys.containers import pkcs12, scheme_names
from . import export_profiles, pkcs12_mac, pkcs12_write
from .export_profiles import Scheme

try:
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
    from cryptography.hazmat.primitives.serialization.pkcs12 import load_key_and_certificates
except ImportError as error:
    record_missing_library(error)

_DATA = "1.2.840.113549.1.7.1"
#: For all parts together.
_MAX_ITERATIONS = 20_000_000
_MAX_SECONDS = 20


@dataclass(frozen=True)
class DecryptedFile:
    """A completely decrypted PKCS#12 file, including its private keys.

    Attributes:
        schemes: The encryption schemes of its parts.
        is_key_rewritten: cryptography decrypted the key, which drops the usage that is stored in the key.
    """

    contents: pkcs12.Contents = field(repr=False)
    schemes: tuple[Scheme, ...]
    mac: pkcs12_mac.Mac | None
    is_key_rewritten: bool = False


def decrypt(data: bytes, password: str) -> DecryptedFile:
    """Decrypt every part of a PKCS#12 file, and verify its MAC if it has one.

    Raises:
        WrongPassphrase: The password is wrong.
        KeyUnreadable: The file is not valid PKCS#12, or has too many iterations.
    """
    if data[:1] != b"\x30":
        hint = "a PEM file, " if pem.looks_like_pem(data) else ""
        raise KeyUnreadable(f"it is {hint}not a PKCS#12 file")
    with translate_format_errors():
        return _verify_and_decrypt(data, password)


@contextlib.contextmanager
def translate_format_errors() -> Iterator[None]:
    """Translate parsing errors into KeyUnreadable."""
    try:
        yield
    except FormatError as error:
        raise KeyUnreadable(f"not a readable PKCS#12 file: {error}") from error
    except (ValueError, TypeError, ArithmeticError, LookupError) as error:
        raise KeyUnreadable("not a readable PKCS#12 file: damaged, or of a kind that is not supported") from error


def _verify_and_decrypt(data: bytes, password: str) -> DecryptedFile:
    """Verify the MAC of a PKCS#12 file if it has one, and decrypt its keys and certificates."""
    fields = der.read_sequence(ber.to_der(data))
    if not 2 <= len(fields) <= 3 or fields[0].integer() != 3:
        raise FormatError("it does not start with a PKCS#12 header")
    authenticated_safe = _read_authenticated_content(fields[1])
    mac = None
    if len(fields) == 3:
        mac = pkcs12_mac.verify(fields[2], authenticated_safe, password)

    # Without a MAC, an attacker may have written the file, with any number of iterations.
    deadline = time.monotonic() + _MAX_SECONDS
    contents = pkcs12.read(data, password, lambda: mac is not None or time.monotonic() < deadline)
    schemes = [export_profiles.identify_scheme(algorithm) for algorithm in contents.algorithms]
    if sum(scheme.iterations for scheme in schemes) > _MAX_ITERATIONS:
        raise FormatError("it asks for an unreasonable number of iterations")

    is_key_rewritten = contents.undecrypted_count > 0 and not contents.keys
    if contents.undecrypted_count:
        try:
            contents = _decrypt_with_cryptography(data, password, contents, schemes)
        except WrongPassphrase as error:
            if contents.has_unknown_scheme:
                raise FormatError(f"a part {contents.failure}; {scheme_names.CONVERT_PKCS12}") from error
            if mac is None:
                raise
            remedy = "re-export it with one password and AES"
            raise FormatError(f"the password is correct, but a part {contents.failure}; {remedy}") from error
    return DecryptedFile(contents, tuple(schemes), mac, is_key_rewritten)


def _read_authenticated_content(element: der.Element) -> bytes:
    """Return the bytes that the MAC covers, from a ContentInfo of the type data."""
    kind, content = element.expect(der.SEQUENCE).children()[:2]
    if der.read_oid(kind) != _DATA or content.tag != 0xA0:
        raise FormatError("it is protected by a certificate, which is unsupported")
    return der.read(content.body).expect(der.OCTET_STRING).body


def _decrypt_with_cryptography(
    data: bytes, password: str, contents: pkcs12.Contents, schemes: list[Scheme]
) -> pkcs12.Contents:
    """Decrypt a PKCS#12 file that uses RC2 or RC4 with the library cryptography, which reads only one key.

    ``contents`` is what is already decrypted, and ``schemes`` are the file's encryption algorithms.

    Raises:
        WrongPassphrase: cryptography cannot decrypt the file either.
    """
    has_legacy_cipher = any(scheme.name.startswith(("rc2", "rc4")) for scheme in schemes)
    if not has_legacy_cipher or len(contents.keys) > 1:
        raise WrongPassphrase("the password decrypts only part of it")
    try:
        private_key, key_certificate, chain = load_key_and_certificates(data, password.encode("utf-8"))
    except ValueError as error:
        raise WrongPassphrase("the password is wrong, or the file uses a legacy cipher") from error
    if private_key is None:
        raise FormatError("it holds no private key")

    if key_certificate:
        chain = [key_certificate, *chain]
    certificates = tuple(certificate.public_bytes(Encoding.DER) for certificate in chain)

    # Old programs use legacy ciphers for certificates, but seldom for keys. Prefer a key that was already decrypted,
    # because not every version of cryptography returns its friendly name.
    keys = contents.keys
    if not keys:
        keys = (private_key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()),)
    return pkcs12.Contents(keys, certificates, 0, contents.key_attributes or ({},), ({},) * len(certificates))


def read_friendly_name(attributes: dict[str, bytes]) -> str | None:
    """Return the friendlyName among a PKCS#12 bag's attributes, or None."""
    return read_bmp_string_attribute(attributes, pkcs12_write.FRIENDLY_NAME)


def read_bmp_string_attribute(attributes: dict[str, bytes], oid: str) -> str | None:
    """Return the text of the bag attribute with this OID, or None if it is missing or not a BMPString."""
    value = attributes.get(oid)
    if value is None or value[0] != pkcs12_write.BMP_STRING:
        return None
    return der.read(value).body.decode("utf-16-be", "replace")
