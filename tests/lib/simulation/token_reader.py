# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and decrypt the files of a SoftHSM2 token, without its library and without any code of the collection.

This needs no login, so it changes nothing. It also reveals the keys that the token would never give away.
"""

from __future__ import annotations

import functools
import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from asn1crypto import core, keys
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from hsm.softhsm_object import parse_attributes

#: The user PIN of every token in the simulation.
PIN = "user-pin-of-the-token"

#: Attribute types of PKCS#11, and SoftHSM's own (OSAttributes.h).
_CLASS = 0x0
_PRIVATE = 0x2
_LABEL = 0x3
_VALUE = 0x11
_ID = 0x102
_MODULUS = 0x120
_PUBLIC_EXPONENT = 0x122
#: In the order of RSAPrivateNumbers: both primes, the private exponent, both CRT exponents, and the coefficient.
_RSA_SECRETS = (0x124, 0x125, 0x123, 0x126, 0x127, 0x128)
_EC_PARAMS = 0x180
_EC_POINT = 0x181
_TOKEN_SERIAL = 0x8000534A
_USER_PIN_BLOB = 0x8000534D
_FLAGS = {
    "private": _PRIVATE,
    "sensitive": 0x103,
    "decrypt": 0x105,
    "unwrap": 0x107,
    "sign": 0x108,
    "sign_recover": 0x109,
    "derive": 0x10C,
    "extractable": 0x162,
    "modifiable": 0x170,
}
_CLASSES = {0: "data", 1: "certificate", 2: "public key", 3: "private key", 4: "secret key"}
_CURVES = {"secp256r1": ec.SECP256R1(), "secp384r1": ec.SECP384R1()}
#: SoftHSM's RFC4880.h and SecureDataManager.cpp.
_BASE_ITERATIONS = 1500
_MAGIC = b"RJR"


@dataclass(frozen=True)
class TokenObject:
    """One object on a token.

    Attributes:
        flags: The names of the boolean attributes that are true.
        object_id: The attribute by which programs pair a key with its certificate.
        key_id: The ID of the key, or of the certificate's key. A secret key has none.
        private_key, certificate: None unless the object is of that kind.
    """

    file: Path
    kind: str
    label: str
    flags: frozenset[str]
    object_id: bytes
    key_id: str | None
    private_key: object | None = field(compare=False, repr=False)
    certificate: x509.Certificate | None = field(repr=False)


def read_objects(directory: Path) -> list[TokenObject]:
    """Return the objects of all tokens in SoftHSM's directory, ordered by label."""
    objects = []
    for token_file in directory.glob("*/token.object"):
        pin_blob = _parse(token_file.read_bytes()).get(_USER_PIN_BLOB)
        for file in token_file.parent.glob("*-*.object"):
            objects.append(_read_object(file, file.read_bytes(), pin_blob))
    return sorted(objects, key=lambda found: (found.label, found.kind))


def read_serial(directory: Path) -> str:
    """Return the serial number of the only token in SoftHSM's directory."""
    (token_file,) = directory.glob("*/token.object")
    return _parse(token_file.read_bytes())[_TOKEN_SERIAL].decode()


def has_user_pin(directory: Path) -> bool:
    """Return whether SoftHSM's directory has a token that is ready for use."""
    return any(_parse(file.read_bytes()).get(_USER_PIN_BLOB) for file in directory.glob("*/token.object"))


def _parse(content: bytes) -> dict[int, bytes]:
    return {attribute: value for attribute, _kind, value in parse_attributes(content)}


@functools.lru_cache(maxsize=1024)
def _read_object(file: Path, content: bytes, pin_blob: bytes) -> TokenObject:
    attributes = _parse(content)
    flags = frozenset(name for name, attribute in _FLAGS.items() if any(attributes.get(attribute, b"")))

    def read(attribute: int) -> bytes:
        value = attributes.get(attribute, b"")
        return _decrypt(_unlock(pin_blob), value) if value and "private" in flags else value

    kind = _CLASSES[int.from_bytes(attributes[_CLASS], "big")]
    private_key = public_key = certificate = key_id = None
    if kind == "private key":
        private_key = _load_private_key(read)
        public_key = private_key.public_key()
    elif kind == "public key":
        public_key = _load_public_key(read)
    elif kind == "certificate":
        certificate = x509.load_der_x509_certificate(read(_VALUE))
        public_key = certificate.public_key()

    if public_key:
        encoded = public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
        key_id = hashlib.sha256(encoded).hexdigest()
    return TokenObject(file, kind, read(_LABEL).decode(), flags, read(_ID), key_id, private_key, certificate)


def _load_private_key(read: Callable[[int], bytes]) -> object:
    if read(_EC_PARAMS):
        return ec.derive_private_key(int.from_bytes(read(_VALUE), "big"), _read_curve(read))
    secrets = [int.from_bytes(read(attribute), "big") for attribute in _RSA_SECRETS]
    numbers = rsa.RSAPrivateNumbers(*secrets, _load_public_key(read).public_numbers())
    return numbers.private_key(unsafe_skip_rsa_key_validation=True)


def _load_public_key(read: Callable[[int], bytes]) -> object:
    if read(_EC_PARAMS):
        point = core.OctetString.load(read(_EC_POINT)).native
        return ec.EllipticCurvePublicKey.from_encoded_point(_read_curve(read), point)
    exponent = int.from_bytes(read(_PUBLIC_EXPONENT), "big")
    return rsa.RSAPublicNumbers(exponent, int.from_bytes(read(_MODULUS), "big")).public_key()


def _read_curve(read: Callable[[int], bytes]) -> ec.EllipticCurve:
    return _CURVES[keys.NamedCurve.load(read(_EC_PARAMS)).native]


@functools.lru_cache(maxsize=64)
def _unlock(pin_blob: bytes) -> bytes:
    """Return the key that encrypts a token's private objects."""
    salt = pin_blob[:8]
    pin_key = salt + PIN.encode()
    for _iteration in range(_BASE_ITERATIONS + salt[-1]):
        pin_key = hashlib.sha256(pin_key).digest()
    plaintext = _decrypt(pin_key, pin_blob[8:])
    assert plaintext.startswith(_MAGIC), "the token has another PIN"
    return plaintext.removeprefix(_MAGIC)


def _decrypt(key: bytes, value: bytes) -> bytes:
    padded = Cipher(algorithms.AES(key), modes.CBC(value[:16])).decryptor().update(value[16:])
    return padded[: -padded[-1]]
