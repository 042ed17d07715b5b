# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Export a private key from a token, wrapped and never in plaintext (docs/formats.md, "Keys from a token").

The token generates a session key K (AES-256), wraps the private key under K, wraps K to each agent's certificate, and
computes an AES-CMAC with K. All four steps happen inside the token, so this process never sees K or the private key.
K is a session object, and is destroyed with the session.

Tokens support different mechanisms, and misname them (SoftHSM's AES_KEY_WRAP_PAD is RFC 5649). So each mechanism is
tried with a test key, whose wrapped size shows the format, and the format that was really used is reported.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from ..._base.errors import NotWrappable, record_missing_library
from .library import get_error_name

try:
    from cryptography.hazmat.primitives.serialization import load_der_public_key
except ImportError as error:
    record_missing_library(error)

with suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyType, MechanismFlag, ObjectClass, PKCS11Error
    from pkcs11.mechanisms import MGF, Mechanism

#: In order of preference: the format's name, the PKCS#11 mechanism, and the size of a wrapped 32-byte key.
_FORMATS = (
    ("aes-kwp", "AES_KEY_WRAP_KWP", 40),
    ("aes-kwp", "AES_KEY_WRAP_PAD", 40),
    ("aes-kw-pkcs7", "AES_KEY_WRAP_PKCS7", 48),
    ("aes-kw-pkcs7", "AES_KEY_WRAP_PAD", 48),
    ("aes-cbc-pad", "AES_CBC_PAD", 48),
    ("aes-kw", "AES_KEY_WRAP", 40),
)
_IV_SIZE = 16


@dataclass(frozen=True)
class Wrapped:
    """A private key that is wrapped under an AES session key.

    Attributes:
        wrapping: The name of the wrapping format.
        blob: The ciphertext; for ``aes-cbc-pad``, preceded by the initialization vector.
        session_key: The handle of the session key.
    """

    wrapping: str
    blob: bytes = field(repr=False)
    session_key: Any = field(repr=False)


class Wrapper:
    """The key wrapping of one token, whose mechanisms are detected once for all keys of a session."""

    def __init__(self, session: Any, label: str) -> None:
        """Detect the wrapping mechanisms in a logged-in session; ``label`` names the token in messages.

        Raises:
            NotWrappable: The token cannot generate AES keys, wrap with them, or compute an AES-CMAC.
        """
        self._session = session
        self._label = label
        self._formats = self._detect_formats()
        # Test the CMAC now, or a key could be generated that can never be archived.
        self.compute_cmac(self._generate_session_key(), b"")
        self._recipients: dict[bytes, Any] = {}
        self._oaep_hash = ""

    def wrap(self, handle: Any, name: str) -> Wrapped:
        """Wrap a private key under a new AES session key; ``name`` names the private key in messages.

        Raises:
            NotWrappable: None of the token's mechanisms wraps this key.
        """
        session_key = self._generate_session_key()
        failures = {}
        for wrapping, mechanism in self._formats:
            try:
                return Wrapped(wrapping, _wrap(session_key, handle, mechanism), session_key)
            except PKCS11Error as error:
                failures[mechanism.name] = get_error_name(error)

        reasons = ", ".join(f"{mechanism}: {failure}" for mechanism, failure in failures.items())
        raise NotWrappable(
            f"the token {self._label!r} cannot wrap the key {name} ({reasons}), so it can never be archived from "
            "there. Generate a new key that is extractable and of a type that the token can wrap "
            "(docs/reference/token-devices.md)"
        )

    def wrap_to(self, session_key: Any, public_key: bytes) -> tuple[str, bytes]:
        """Wrap an AES key with RSA-OAEP to a DER public key; return the OAEP hash's name and the ciphertext.

        Raises:
            NotWrappable: The token cannot wrap keys with RSA-OAEP.
        """
        recipient = self._import_recipient_key(public_key)
        hash_names = (self._oaep_hash,) if self._oaep_hash else ("sha256", "sha1")
        failures = []
        for hash_name in hash_names:
            try:
                wrapped = bytes(recipient.wrap_key(session_key, **build_oaep_arguments(hash_name)))
                self._oaep_hash = hash_name
                return hash_name, wrapped
            except PKCS11Error as error:
                failures.append(f"{hash_name}: {get_error_name(error)}")
        raise self._build_not_wrappable_error(f"cannot wrap a key with RSA-OAEP ({', '.join(failures)})")

    def compute_cmac(self, session_key: Any, statement: bytes) -> str:
        """Return the AES-CMAC of these bytes under the session key, in hex, or raise NotWrappable."""
        try:
            return bytes(session_key.sign(statement, mechanism=Mechanism.AES_CMAC)).hex()
        except PKCS11Error as error:
            raise self._build_not_wrappable_error(f"cannot compute an AES-CMAC ({get_error_name(error)})") from error

    def _detect_formats(self) -> list[tuple[str, Any]]:
        """Return the wrapping formats that the token supports, each with its mechanism, by wrapping a test key."""
        session_key = self._generate_session_key()
        test_key = self._generate_session_key()
        supported = []
        for wrapping, name, expected_size in _FORMATS:
            mechanism = getattr(Mechanism, name, None)
            if mechanism is None:
                continue
            with suppress(PKCS11Error):
                size = len(_wrap(session_key, test_key, mechanism))
                if wrapping == "aes-cbc-pad":
                    size -= _IV_SIZE
                if size == expected_size:
                    supported.append((wrapping, mechanism))

        if not supported:
            raise self._build_not_wrappable_error("cannot wrap a key under an AES key with any supported mechanism")
        return supported

    def _generate_session_key(self) -> Any:
        template = {
            Attribute.TOKEN: False,
            Attribute.SENSITIVE: True,
            Attribute.EXTRACTABLE: True,
            Attribute.ENCRYPT: False,
            Attribute.DECRYPT: False,
            Attribute.VERIFY: False,
            Attribute.UNWRAP: False,
        }
        try:
            return self._session.generate_key(
                KeyType.AES, 256, capabilities=MechanismFlag.WRAP | MechanismFlag.SIGN, template=template
            )
        except PKCS11Error as error:
            raise self._build_not_wrappable_error(
                f"cannot generate an AES-256 key that wraps and signs ({get_error_name(error)})"
            ) from error

    def _import_recipient_key(self, public_key: bytes) -> Any:
        """Import an RSA public key as a session object, once, and return its handle."""
        if public_key not in self._recipients:
            numbers: Any = load_der_public_key(public_key).public_numbers()  # type: ignore[union-attr]
            template = {
                Attribute.CLASS: ObjectClass.PUBLIC_KEY,
                Attribute.KEY_TYPE: KeyType.RSA,
                Attribute.TOKEN: False,
                Attribute.WRAP: True,
                Attribute.ENCRYPT: False,
                Attribute.VERIFY: False,
                Attribute.MODULUS: _int_to_bytes(numbers.n),
                Attribute.PUBLIC_EXPONENT: _int_to_bytes(numbers.e),
            }
            try:
                self._recipients[public_key] = self._session.create_object(template)
            except PKCS11Error as error:
                raise self._build_not_wrappable_error(
                    f"cannot import a public key for wrapping ({get_error_name(error)})"
                ) from error
        return self._recipients[public_key]

    def _build_not_wrappable_error(self, problem: str) -> NotWrappable:
        return NotWrappable(
            f"the token {self._label!r} {problem}, so no key can be archived from it; a new key may work with "
            "through_memory: true"
        )


def _wrap(session_key: Any, handle: Any, mechanism: Any) -> bytes:
    """Wrap a key with one mechanism, and return the initialization vector, if any, and the ciphertext."""
    iv = os.urandom(_IV_SIZE) if mechanism.name == "AES_CBC_PAD" else b""
    return iv + bytes(session_key.wrap_key(handle, mechanism=mechanism, mechanism_param=iv or None))


def build_oaep_arguments(hash_name: str) -> dict[str, Any]:
    """Return the python-pkcs11 arguments for RSA-OAEP without a label, with this hash also in MGF1."""
    by_name = {"sha256": (Mechanism.SHA256, MGF.SHA256), "sha1": (Mechanism.SHA_1, MGF.SHA1)}
    hash_mechanism, mask = by_name[hash_name]
    return {"mechanism": Mechanism.RSA_PKCS_OAEP, "mechanism_param": (hash_mechanism, mask, None)}


def list_unwrap_mechanisms(wrapping: str) -> Iterator[Any]:
    """Yield the PKCS#11 mechanisms that may unwrap a key in a format such as ``aes-kwp``."""
    for name, mechanism, _size in _FORMATS:
        if name == wrapping and hasattr(Mechanism, mechanism):
            yield getattr(Mechanism, mechanism)


def split_iv(wrapping: str, blob: bytes) -> tuple[bytes | None, bytes]:
    """Split a wrapped key into its initialization vector, or None, and its ciphertext."""
    if wrapping == "aes-cbc-pad":
        return blob[:_IV_SIZE], blob[_IV_SIZE:]
    return None, blob


def _int_to_bytes(number: int) -> bytes:
    return number.to_bytes((number.bit_length() + 7) // 8, "big")
