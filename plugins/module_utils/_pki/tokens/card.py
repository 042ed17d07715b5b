# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Wrap private keys on a token so that they can be used like cryptography's key objects.

The same code thus decrypts sealed messages and signs statements for agents with key files and with smart cards.

- Only the operations that this code and other programs' messages need are implemented: RSA-OAEP, ECDH, RSA PKCS#1 v1.5
  decryption, and the signatures of DSSE statements.
- Many cards support RSA-OAEP only with SHA-1, or not at all. The token then does the raw RSA operation (CKM_RSA_X_509),
  and the padding is removed here, in the process that gets the plaintext anyway. Callers must not distinguish invalid
  padding from other errors (cms_open, step 3).
"""

from __future__ import annotations

import contextlib
import hashlib
import hmac
from collections.abc import Callable
from typing import Any

from ..._base.errors import TokenError, record_missing_library
from . import deviations, objects, signing
from .library import describe_error, expose_all_operations, get_error_name

try:
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
    from cryptography.hazmat.primitives.asymmetric.utils import encode_dss_signature
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat, load_der_public_key
except ImportError as error:
    record_missing_library(error)

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyType, PKCS11Error
    from pkcs11.mechanisms import KDF, MGF, Mechanism

#: Token errors that depend on the ciphertext.
_CIPHERTEXT_ERRORS = (
    "EncryptedDataInvalid",
    "EncryptedDataLenRange",
    "DataInvalid",
    "DataLenRange",
    "FunctionFailed",
    "GeneralError",
)


def as_private_key(key: objects.TokenObject, pin: str | None = None) -> Any:
    """Return a private key on a token as an object with the interface of cryptography's private keys.

    Args:
        pin: The user PIN of the current login, for a key that requires it at every use.

    Raises:
        HalvesDiffer, TokenError: The token reports another key's public key or none, or the key type is unsupported.
        KeyUnreadable: The token has only a part of the private key.
    """
    objects.require_consistent_key(key)
    if key.public_key is None:
        raise TokenError(f"the token does not expose the public key of the key {key.label!r}")

    public_key = load_der_public_key(key.public_key)
    for public_type, private_type, adapter in (
        (rsa.RSAPublicKey, rsa.RSAPrivateKey, _RsaKey),
        (ec.EllipticCurvePublicKey, ec.EllipticCurvePrivateKey, _EcKey),
        (ed25519.Ed25519PublicKey, ed25519.Ed25519PrivateKey, _EdKey),
    ):
        if isinstance(public_key, public_type):
            private_type.register(adapter)  # for isinstance checks
            return adapter(
                key.label,
                public_key,
                expose_all_operations(key.handle),
                signing.build_pin_arguments(key.attributes, pin),
            )
    raise TokenError(f"the key {key.label!r} has a type that is unsupported on tokens")


class _Key:
    """The base class of private keys on a token."""

    #: The object is only a handle: cryptography does not accept it, and only this process can use it.
    is_opaque = True

    def __init__(self, label: str, public_key: Any, handle: Any, login: dict[str, str]) -> None:
        """Wrap a private key on a token. ``login`` holds the PIN if the key requires it at every use."""
        self._label = label
        self._public_key = public_key
        self._handle = handle
        self._login = login

    def public_key(self) -> Any:
        """Return the public key as cryptography's key object."""
        return self._public_key

    def _explain_token_error(self, operation: str, error: Exception) -> TokenError:
        return TokenError(f"{operation} with the key {self._label!r}: the token returned {describe_error(error)}")

    def _try_mechanisms(self, operation: str, *attempts: Callable[[], Any]) -> bytes:
        """Call the functions, each of which tries one PKCS#11 mechanism, and return the first successful result.

        Tokens reject an unknown mechanism with any error. ``operation`` is for the error message.
        """
        for attempt in attempts[:-1]:
            with contextlib.suppress(PKCS11Error):
                return bytes(attempt())
        try:
            return bytes(attempts[-1]())
        except PKCS11Error as error:
            raise self._explain_token_error(operation, error) from error


class _RsaKey(_Key):
    @property
    def key_size(self) -> int:
        """The size of the modulus in bits."""
        return int(self._public_key.key_size)

    def decrypt(self, ciphertext: bytes, padding: Any) -> bytes:
        """Decrypt on the token with RSA-OAEP or PKCS#1 v1.5, as the cryptography object ``padding`` selects.

        Raises:
            ValueError: The padding is invalid, as in cryptography.
            TokenError: The token refuses to decrypt with this key.
        """
        if len(ciphertext) != (self.key_size + 7) // 8:
            raise ValueError("the ciphertext length does not match the key size")
        try:
            if padding.name == "EMSA-PKCS1-v1_5":
                return self._try_mechanisms(
                    "decrypting", lambda: self._handle.decrypt(ciphertext, mechanism=Mechanism.RSA_PKCS, **self._login)
                )
            return self._decrypt_oaep(ciphertext, padding)
        except TokenError as error:
            # An error that depends on the ciphertext must be indistinguishable from invalid padding.
            if isinstance(error.__cause__, PKCS11Error) and get_error_name(error.__cause__) in _CIPHERTEXT_ERRORS:
                raise ValueError("decryption failed") from error
            raise

    def _decrypt_oaep(self, ciphertext: bytes, padding: Any) -> bytes:
        # These attributes have public names only from cryptography 42 on.
        hash_name = padding._algorithm.name
        mask_name = padding._mgf._algorithm.name
        hash_mechanism = Mechanism[hash_name.upper().replace("SHA1", "SHA_1")]
        mask = MGF[mask_name.upper()]
        label = padding._label or b""

        def unpad_on_token() -> Any:
            """Decrypt with the token's RSA-OAEP."""
            return self._handle.decrypt(
                ciphertext,
                mechanism=Mechanism.RSA_PKCS_OAEP,
                mechanism_param=(hash_mechanism, mask, label or None),
                **self._login,
            )

        def unpad_in_process() -> Any:
            """Decrypt with the token's raw RSA, and remove the OAEP padding in Python."""
            block = self._handle.decrypt(ciphertext, mechanism=Mechanism.RSA_X_509, **self._login)
            return _remove_oaep(block.rjust(len(ciphertext), b"\0"), hash_name, label, mask_name)

        if label and deviations.find(self._handle.session.token).blocks_after_refused_decryption:
            # A TPM refuses most labels, and there would be no second attempt.
            return self._try_mechanisms("decrypting", unpad_in_process)
        return self._try_mechanisms("decrypting", unpad_on_token, unpad_in_process)

    def sign(self, data: bytes, padding: Any, algorithm: Any) -> bytes:
        """Sign on the token with PKCS#1 v1.5 if ``padding`` is that; otherwise with PSS, SHA-256 and a 32-byte salt."""
        if padding.name == "EMSA-PKCS1-v1_5":
            return signing.sign(self._handle, "rsa-", algorithm.name, data, self._login)
        parameters = (Mechanism.SHA256, MGF.SHA256, 32)

        def sign_data() -> Any:
            """Hash and sign the data on the token with RSA-PSS."""
            return self._handle.sign(
                data, mechanism=Mechanism.SHA256_RSA_PKCS_PSS, mechanism_param=parameters, **self._login
            )

        def sign_digest() -> Any:
            """Hash the data in Python, and sign the digest on the token with RSA-PSS."""
            digest = hashlib.sha256(data).digest()
            return self._handle.sign(
                digest, mechanism=Mechanism.RSA_PKCS_PSS, mechanism_param=parameters, **self._login
            )

        return self._try_mechanisms("signing", sign_data, sign_digest)


class _EcKey(_Key):
    @property
    def curve(self) -> Any:
        """The curve, as cryptography's object."""
        return self._public_key.curve

    def exchange(self, algorithm: Any, peer_public_key: Any) -> bytes:
        """Return the ECDH shared secret (the x coordinate) with a public key on the same curve."""
        point = peer_public_key.public_bytes(Encoding.X962, PublicFormat.UncompressedPoint)
        size = (self.curve.key_size + 7) // 8
        try:
            secret = self._handle.derive_key(
                KeyType.GENERIC_SECRET,
                size * 8,
                mechanism=Mechanism.ECDH1_DERIVE,
                mechanism_param=(KDF.NULL, None, point),
                capabilities=0,
                template={Attribute.TOKEN: False, Attribute.SENSITIVE: False, Attribute.EXTRACTABLE: True},
            )
            return bytes(secret[Attribute.VALUE])
        except PKCS11Error as error:
            raise self._explain_token_error("key agreement", error) from error

    def sign(self, data: bytes, signature_algorithm: Any) -> bytes:
        """Return the ECDSA signature of ``data`` in DER."""
        digest = hashlib.new(signature_algorithm.algorithm.name, data).digest()
        # CKM_ECDSA takes the hash and returns r and s, each as long as the curve's order (PKCS#11 section 6.3.12).
        raw = self._try_mechanisms(
            "signing", lambda: self._handle.sign(digest, mechanism=Mechanism.ECDSA, **self._login)
        )
        size = len(raw) // 2
        return encode_dss_signature(int.from_bytes(raw[:size], "big"), int.from_bytes(raw[size:], "big"))


class _EdKey(_Key):
    def sign(self, data: bytes) -> bytes:
        """Return the Ed25519 signature of ``data``."""
        return self._try_mechanisms(
            "signing", lambda: self._handle.sign(data, mechanism=Mechanism.EDDSA, **self._login)
        )


def _remove_oaep(block: bytes, hash_name: str, label: bytes = b"", mask_name: str = "") -> bytes:
    """Remove EME-OAEP padding (RFC 8017 section 7.1.2, step 3).

    This is not constant-time: stripping the zero bytes and the final checks depend on the data, and Python gives no
    timing guarantees. That is acceptable because a timing attack needs many precisely measured, adaptively chosen
    decryptions, and this runs only in tasks that the key's holder or operator starts, never in a network service.

    Raises:
        ValueError: The padding is invalid; the message is the same for every cause.
    """
    size = hashlib.new(hash_name).digest_size
    masked_seed = block[1 : 1 + size]
    masked_data = block[1 + size :]
    mask_name = mask_name or hash_name
    seed = _xor(masked_seed, _mgf1(masked_data, size, mask_name))
    data = _xor(masked_data, _mgf1(seed, len(masked_data), mask_name))

    label_hash = hashlib.new(hash_name, label).digest()
    is_valid = hmac.compare_digest(data[:size], label_hash) & (block[0] == 0)
    rest = data[size:].lstrip(b"\0")
    if not is_valid or rest[:1] != b"\x01":
        raise ValueError("decryption failed")
    return rest[1:]


def _mgf1(seed: bytes, size: int, hash_name: str) -> bytes:
    """Return ``size`` bytes of MGF1 output (RFC 8017 appendix B.2.1)."""
    digest_size = hashlib.new(hash_name).digest_size
    blocks = []
    for counter in range((size + digest_size - 1) // digest_size):
        blocks.append(hashlib.new(hash_name, seed + counter.to_bytes(4, "big")).digest())
    return b"".join(blocks)[:size]


def _xor(first: bytes, second: bytes) -> bytes:
    return bytes(left ^ right for left, right in zip(first, second))
