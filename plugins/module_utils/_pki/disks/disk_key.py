# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert between a LUKS recovery key and the private key that carries it in the archive (docs/formats.md).

That key is X25519 in version 1 of the format, and P-256 in version 2, which is for FIPS mode. The record publishes the
public key. The private key is only the hash of the recovery key, so even an attacker who can compute it learns nothing
that opens the volume.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets
from dataclasses import replace

from ..._base.algorithms import BY_NAME
from ..._base.errors import WrongKeyRecovered
from ..._base.model import KeyFacts, PrivateKey
from ..keys import der, identity, pkcs8
from . import x25519_public_keys

X25519 = "x25519"
P256 = "ec-p256"
ALGORITHMS = (X25519, P256)

_USAGE = "key_agreement"
_P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551
#: [1] in an ECPrivateKey (RFC 5915).
_EC_PUBLIC_KEY = 0xA1
_ATTRIBUTE = "2.25.206424961338263591432840710963212884117"
_UTF8_STRING = 0x0C
#: systemd's digits, which are on the same keys in most keyboard layouts.
_MODHEX = str.maketrans("0123456789abcdef", "cbdefghijklnrtuv")
_TEXT = re.compile(rb"[b-lnrtuv]{8}(-[b-lnrtuv]{8}){7}")
_TEXT_SIZE = 71
_MISMATCH = "the disk key in the archive does not match its key ID; nothing was written"


def generate() -> bytes:
    """Generate a recovery key in systemd's format: 256 bits, in eight groups of eight letters."""
    while True:
        groups = [secrets.token_hex(4).translate(_MODHEX) for _group in range(8)]
        text = "-".join(groups).encode()
        if _is_p256_scalar(hashlib.sha256(text).digest()):  # all but one in 2**32
            return text


def to_private_key(text: bytes, algorithm: str = X25519) -> PrivateKey:
    """Return the private key of one of the ALGORITHMS that carries a recovery key."""
    secret = hashlib.sha256(text).digest()
    info, public_key = _build_p256_key(secret) if algorithm == P256 else _build_x25519_key(secret)
    info = pkcs8.bind_usage(info, _USAGE)
    carrier = replace(info, attributes=(*info.attributes, der.read(_encode_attribute(text))))
    facts = KeyFacts(hashlib.sha256(public_key).hexdigest(), algorithm, public_key, _USAGE, "pkcs8")
    return PrivateKey(pkcs8.encode(carrier), facts)


def has_key_id(text: bytes, key_id: str) -> bool:
    """Return whether a text is the recovery key with this ID, in either version of the format."""
    if not _TEXT.fullmatch(text):
        return False
    return any(to_private_key(text, algorithm).facts.key_id == key_id for algorithm in _list_algorithms(text))


def load(private_key: bytes) -> PrivateKey | None:
    """Return a DER PrivateKeyInfo with the key ID that its recovery key gives, or None if it has no recovery key.

    Raises:
        WrongKeyRecovered: The recovery key is malformed, or the private key is not its hash.
    """
    info = pkcs8.parse(private_key)
    text = _read_attribute(info)
    return None if text is None else _require_carrier(info, text)


def extract(private_key: bytes) -> bytes | None:
    """Return the recovery key in a DER PrivateKeyInfo, or None if it has none.

    Raises:
        WrongKeyRecovered: The recovery key is malformed, or the private key is not its hash.
    """
    info = pkcs8.parse(private_key)
    text = _read_attribute(info)
    if text is not None:
        _require_carrier(info, text)
    return text


def _require_carrier(info: pkcs8.PrivateKeyInfo, text: bytes) -> PrivateKey:
    """Return the key that is derived from a recovery key and matches ``info``, or raise WrongKeyRecovered."""
    algorithm = P256 if info.algorithm_oid == identity.EC else X25519
    if algorithm in _list_algorithms(text):
        key = to_private_key(text, algorithm)
        derived = pkcs8.parse(key.pkcs8)
        if derived.algorithm_oid == info.algorithm_oid and hmac.compare_digest(derived.key, info.key):
            return key
    raise WrongKeyRecovered(_MISMATCH)


def _read_attribute(info: pkcs8.PrivateKeyInfo) -> bytes | None:
    for attribute in info.attributes:
        if not attribute.body.startswith(der.oid(_ATTRIBUTE)):
            continue
        text = attribute.whole[-_TEXT_SIZE:]
        if not _TEXT.fullmatch(text) or attribute.whole != _encode_attribute(text):
            raise WrongKeyRecovered(_MISMATCH)
        return text
    return None


def _encode_attribute(text: bytes) -> bytes:
    values = der.write(der.SET, der.write(_UTF8_STRING, text))
    return der.write(der.SEQUENCE, der.oid(_ATTRIBUTE), values)


def _list_algorithms(text: bytes) -> tuple[str, ...]:
    """Return the algorithms that can carry a recovery key. X25519 is last, since it may be unavailable."""
    return (P256, X25519) if _is_p256_scalar(hashlib.sha256(text).digest()) else (X25519,)


def _is_p256_scalar(secret: bytes) -> bool:
    return 0 < int.from_bytes(secret, "big") < _P256_ORDER


def _build_x25519_key(secret: bytes) -> tuple[pkcs8.PrivateKeyInfo, bytes]:
    """Return the private key and the DER public key of version 1."""
    info = pkcs8.PrivateKeyInfo(BY_NAME[X25519].oid, None, der.write(der.OCTET_STRING, secret))
    return info, x25519_public_keys.derive(secret)


def _build_p256_key(secret: bytes) -> tuple[pkcs8.PrivateKeyInfo, bytes]:
    """Return the private key and the DER public key of version 2."""
    curve = BY_NAME[P256].oid
    public_key = pkcs8.derive_ec_public_key(curve, secret)
    point = der.write(_EC_PUBLIC_KEY, der.read_sequence(public_key)[1].whole)
    key = der.write(der.SEQUENCE, der.write_integer(1), der.write(der.OCTET_STRING, secret), point)
    return pkcs8.PrivateKeyInfo(identity.EC, der.read(der.oid(curve)), key), public_key
