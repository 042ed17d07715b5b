# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define what a search finds in a file, and read the public facts of one private key."""

from __future__ import annotations

from dataclasses import dataclass, field, replace

from ..._base.errors import FormatError, KeyopsError, KeyUnreadable, WrongPassphrase
from ..._base.model import KeyFacts
from ..keys import file as key_file
from ..keys import identity

#: In bytes. An RSA-16384 public key has about 2,100.
MAX_PUBLIC_KEY_BYTES = 16 * 1024
MAX_KEYS_PER_FILE = 500

_UNREAD_MESSAGES = {
    "openpgp": "an OpenPGP private key; it is not parsed",
    "ssh1": "an SSH protocol 1 private key; it is not parsed",
    "pkcs12": "a PKCS#12 file that cannot be decrypted",
    "keystore": "a Java keystore that could not be read completely; it was not decrypted",
}


@dataclass(frozen=True)
class FoundKey:
    """One private key in a file, or a key container that could not be decrypted or parsed.

    Attributes:
        container: A value of ``KeyFacts.container``, or ``pkcs12``, ``putty``, ``jks``, ``jceks``, ``openpgp``,
            ``ssh1``, ``age-embedded``, ``wireguard`` or ``tss2``.
        encrypted: Whether the key is encrypted, or None if that is unknown.
        facts: The key's public facts, or None if they cannot be read.
        error: The reason why the facts cannot be read, or None.
        encrypted_data: The encrypted data on which passphrases can be tried (key_decryption.py), or no bytes.
        is_embedded: Whether the key is a PEM block within other text.
    """

    container: str | None
    encrypted: bool | None
    facts: KeyFacts | None = None
    error: KeyopsError | None = None
    encrypted_data: bytes = field(default=b"", repr=False)
    is_embedded: bool = False

    @property
    def is_unsupported(self) -> bool:
        """Whether its algorithm is known, but its form, parameter set or this host's library prevents reading it."""
        return isinstance(self.error, KeyUnreadable) and self.error.algorithm is not None


@dataclass(frozen=True)
class Contents:
    """The private keys, certificates and CSRs in one file.

    Attributes:
        keys: The private keys, in the order of the file.
        certificates: The DER of everything that resembles a certificate or CSR, not yet parsed.
        problems: Messages about malformed certificates, and about keys that exceed the limit per file.
        has_encrypted_parts: Whether the file may contain encrypted certificates.
    """

    keys: tuple[FoundKey, ...] = ()
    certificates: tuple[bytes, ...] = ()
    problems: tuple[str, ...] = ()
    has_encrypted_parts: bool = False


def read_key(data: bytes, container: str | None = None) -> FoundKey:
    """Describe one private key, in DER or a single PEM block, by its format and public key; no passphrase is tried.

    If the key is unreadable or needs a passphrase, the result has the error instead. ``container`` is the format of the
    enclosing file, such as ``pkcs12``; by default, the key's own format is reported.
    """
    try:
        facts = key_file.read_facts(data)
    except WrongPassphrase as error:
        return FoundKey(container or _detect_encrypted_format(data), encrypted=True, error=error, encrypted_data=data)
    except KeyUnreadable as error:
        if error.algorithm:
            return FoundKey(container or "pkcs8", encrypted=False, error=error)
        return FoundKey(container, encrypted=None, error=error)

    container = container or facts.container
    if len(facts.public_key) > MAX_PUBLIC_KEY_BYTES:
        return FoundKey(container, encrypted=None, error=KeyUnreadable("its public key is too large"))

    # OpenSSH never encrypts the public key. In other formats, a key that was read without a passphrase has none.
    encrypted = facts.container == "openssh" and key_file.is_encrypted(data)
    return FoundKey(container, encrypted, replace(facts, container=container))


def _detect_encrypted_format(data: bytes) -> str:
    """Return the name of an encrypted key's format: traditional PEM encryption or encrypted PKCS#8."""
    return "traditional" if b"Proc-Type:" in data else "encrypted-pkcs8"


def build_unread_key(
    kind: str, container: str | None = None, encrypted: bool | None = None, sealed: bytes = b""
) -> FoundKey:
    """Return the search result for a key file or keystore that was found, but not parsed or decrypted.

    Args:
        kind: Selects the error message: ``openpgp``, ``ssh1``, ``pkcs12`` or ``keystore``.
        container: The file format to report; by default, ``kind``.
        encrypted: Whether the file needs a passphrase, or None if that is unknown.
        sealed: The encrypted data on which passphrases can be tried later.
    """
    return FoundKey(container or kind, encrypted, error=KeyUnreadable(_UNREAD_MESSAGES[kind]), encrypted_data=sealed)


def read_public_facts(public_key: bytes, container: str) -> KeyFacts:
    """Return a key's ID and algorithm from its DER public key; raise FormatError if that is malformed or too large.

    ``container`` is the format of the key's file, such as ``jks``, which is copied to the result.
    """
    if len(public_key) > MAX_PUBLIC_KEY_BYTES:
        raise FormatError("its public key is too large")
    return KeyFacts(identity.key_id(public_key), identity.read_algorithm_name(public_key), public_key, None, container)
