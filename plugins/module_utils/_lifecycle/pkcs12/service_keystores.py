# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and rewrite a PKCS#12 keystore with one private key, as Java services use it.

Rewriting keeps the key's alias, the trusted certificates and the generation of the ciphers. A keystore with anything
that would be lost, such as a second key or a secret, is refused.
"""

from __future__ import annotations

import functools
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ..._base.errors import FormatError, KeyUnreadable, OptionError, WrongPassphrase, record_missing_library
from ..._base.formats import x509_loading
from ..._base.model import PrivateKey
from ..._pki.keys import file as key_file
from ..._pki.keys import root_certificates
from ..._pki.keys.containers import pkcs12
from ..._pki.usage import certificate_reading
from . import pkcs12_open, pkcs12_write
from .export_profiles import PROFILES
from .pkcs12_mac import Mac

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: keytool changes the file in place, so no copy of the key remains.
CONVERSION_ADVICE = (
    "a keystore with an empty password is unsupported; set one with keytool -storepasswd -storepass '' -keystore FILE, "
    "and give it to the service and as passphrase"
)
#: The attribute with which Java marks a trustedCertEntry.
_TRUSTED = "2.16.840.1.113894.746875.1.1"

#: A DER certificate and its attributes.
_CertificateBag = tuple[bytes, dict[str, bytes]]


@dataclass(frozen=True)
class Keystore:
    """The contents of a keystore.

    Attributes:
        alias: The key's alias; Java calls the first key without one ``1``.
        certificates: The key's DER certificate, followed by its chain.
        others: All other certificates, with their attributes.
        profile: The export profile. ``windows`` has the ciphers and iterations of keytool since Java 11.0.12.
    """

    key: PrivateKey = field(repr=False)
    alias: str = "1"
    certificates: tuple[bytes, ...] = ()
    others: tuple[_CertificateBag, ...] = ()
    profile: str = "windows"


@functools.lru_cache(maxsize=8)
def read(content: bytes, passphrase: str | None) -> Keystore:
    """Decrypt a PKCS#12 keystore.

    Raises:
        WrongPassphrase: The password is missing or wrong.
        KeyUnreadable: The keystore is damaged, or could not be rewritten without loss.
    """
    if not passphrase:
        raise WrongPassphrase(f"it is a PKCS#12 keystore; give its password as passphrase ({CONVERSION_ADVICE})")
    try:
        decrypted = pkcs12_open.decrypt(content, passphrase)
    except WrongPassphrase as error:
        if has_empty_password(content):
            raise WrongPassphrase(CONVERSION_ADVICE) from error
        raise
    contents = decrypted.contents
    if not contents.keys:
        raise KeyUnreadable("the keystore holds no private key, like a truststore; give another path as key")
    if len(contents.keys) > 1 or contents.other_bags or pkcs12.read(content).other_bags:
        entries = "several private keys" if len(contents.keys) > 1 else "secret keys or CRLs"
        raise KeyUnreadable(
            f"the keystore holds {entries}, which is unsupported; copy the key's entry to a keystore of its own with "
            "keytool -importkeystore -srcalias"
        )

    key = key_file.load(contents.keys[0])
    bags = list(zip(contents.certificates, contents.certificate_attributes))
    certificates, others = _extract_chain(key, bags)
    if decrypted.is_key_rewritten or (
        others and pkcs12.read(content, passphrase).undecrypted_count
    ):  # cryptography drops aliases
        raise KeyUnreadable("its RC2, RC4 or DES encryption hides its entries; rewrite it with keytool -importkeystore")

    if decrypted.mac and decrypted.mac.hash == "sha1":
        profile = "legacy"
    elif any(scheme.iterations >= PROFILES["modern"].iterations for scheme in decrypted.schemes):
        profile = "modern"
    else:
        profile = "windows"
    alias = pkcs12_open.read_friendly_name(contents.key_attributes[0]) or "1"
    key = replace(key, facts=replace(key.facts, container="pkcs12"))
    return Keystore(key, alias, certificates, others, profile)


def has_empty_password(content: bytes) -> bool:
    """Return whether the empty password decrypts a keystore."""
    try:
        pkcs12_open.decrypt(content, "")
    except KeyUnreadable:
        return False
    return True


def _extract_chain(
    key: PrivateKey, bags: list[_CertificateBag]
) -> tuple[tuple[bytes, ...], tuple[_CertificateBag, ...]]:
    """Return the key's certificate with its chain, and the bags that are trusted or hold another certificate."""
    untrusted = [bag for bag in bags if _TRUSTED not in bag[1]]
    matches = [bag for bag in untrusted if certificate_reading.read_tolerantly(bag[0], "").key_id == key.facts.key_id]
    chain: list[bytes] = []
    while matches:
        untrusted.remove(matches[0])
        certificate, _attributes = matches[0]
        chain.append(certificate)

        if root_certificates.is_root(certificate):
            break
        _subject, issuer = _read_subject_and_issuer(certificate)
        matches = [bag for bag in untrusted if _read_subject_and_issuer(bag[0])[0] == issuer]
    others = [bag for bag in bags if _TRUSTED in bag[1] or bag[0] not in chain]
    return tuple(chain), tuple(others)


def _read_subject_and_issuer(der: bytes) -> tuple[x509.Name, x509.Name]:
    try:
        certificate = x509_loading.load_certificate(der)
        with x509_loading.translate_errors():
            return certificate.subject, certificate.issuer
    except FormatError as error:
        raise KeyUnreadable("a certificate in the keystore is damaged") from error


def check_password(passphrase: str | None) -> str:
    """Return the passphrase, or raise OptionError if Java would not accept it for a keystore."""
    if not passphrase or not (passphrase.isascii() and passphrase.isprintable()):
        raise OptionError("passphrase: a PKCS#12 keystore requires a password of printable ASCII characters")
    return passphrase


def write(store: Keystore, certificates: Sequence[bytes], passphrase: str | None) -> bytes:
    """Encode a keystore as PKCS#12; ``certificates`` are the key's new certificate and its chain."""
    profile = PROFILES[store.profile]
    key_certificate = certificates[0] if certificates else None
    entry = pkcs12_write.Entry(store.key, key_certificate, store.alias)
    mac = Mac("hmac", profile.mac_hash, profile.iterations)
    password = check_password(passphrase)
    return pkcs12_write.write([entry], certificates[1:], password, profile, mac, store.others)
