# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The frozen dataclasses that are passed between stages.

Only ``PrivateKey`` holds private key material, which its repr omits. The others may be logged, returned or stored.
"""

from __future__ import annotations

from dataclasses import dataclass, field


@dataclass(frozen=True)
class KeyReference:
    """The location of a private key: an absolute file path (see _pki/keys/reference.py).

    Attributes:
        text: The reference as the user wrote it.
        path: The normalized path.
    """

    text: str
    path: str


@dataclass(frozen=True)
class PrivateKey:
    """A private key in memory, in the only encoding in which it is written and sealed.

    Attributes:
        pkcs8: The DER PrivateKeyInfo, version 0 ("v1", RFC 5208), with the usage attribute if the usage is bound.
        signing_proof: A new signing key's own statement that it was generated to sign (signing_proof.py), or None.
    """

    pkcs8: bytes = field(repr=False)
    facts: KeyFacts
    signing_proof: bytes | None = field(default=None, repr=False)


@dataclass(frozen=True)
class KeyFacts:
    """The public facts of one private key.

    Attributes:
        key_id: The SHA-256 digest of the DER SubjectPublicKeyInfo, in lower-case hex.
        algorithm: The name as in the option (``rsa-3072``, ``ec-p256``, ``ed25519``, ``x25519``), or the common name
            of another type (``dsa``, ``rsassa-pss``, ``ec-secp256k1``).
        public_key: The DER SubjectPublicKeyInfo.
        bound_usage: The usage that is stored in the key, or None. ``conflict``, which matches no usage, means that the
            attribute does not name exactly one (see _pki/keys/usage_attribute.py).
        container: ``pkcs8``, ``encrypted-pkcs8``, ``traditional`` (PKCS#1, SEC1, DSA), ``pkcs12`` or ``openssh``.
        allows_everything: Whether another program marked the key for both signing and encryption, which is no evidence
            of its actual use. ``bound_usage`` is then None for a file, and ``signature`` on a token.
    """

    key_id: str
    algorithm: str
    public_key: bytes
    bound_usage: str | None
    container: str
    allows_everything: bool = False


@dataclass(frozen=True)
class Receipt:
    """The host's evidence that a key was archived.

    Attributes:
        sealed_key: The SHA-256 digest of the sealed key's DER, in hex.
        log_number: The number of the latest event in the vault's log when the key was archived.
        log_digest: The digest of that event.
        place: The location at which the key is expected; empty if there is none; None in a version 1 receipt.
    """

    key_id: str
    usage: str
    sealed_key: str
    log_number: int
    log_digest: str
    place: str | None = None
