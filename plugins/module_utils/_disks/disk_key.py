# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert between a LUKS recovery key and the private key that carries it in the archive (docs/formats.md).

The record publishes the X25519 public key. The private key is only the hash of the recovery key, so even an attacker
who can compute it learns nothing that opens the volume.
"""

from __future__ import annotations

import hashlib
import hmac
import re
import secrets
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import BY_NAME
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import WrongKeyRecovered
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, pkcs8
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey

_ATTRIBUTE = "2.25.206424961338263591432840710963212884117"
_UTF8_STRING = 0x0C
#: systemd's digits, which are on the same keys in most keyboard layouts.
_MODHEX = str.maketrans("0123456789abcdef", "cbdefghijklnrtuv")
_TEXT = re.compile(rb"[b-lnrtuv]{8}(-[b-lnrtuv]{8}){7}")
_TEXT_SIZE = 71


def generate() -> bytes:
    """Generate a recovery key in systemd's format: 256 bits, in eight groups of eight letters."""
    groups = [secrets.token_hex(4).translate(_MODHEX) for _group in range(8)]
    return "-".join(groups).encode()


def derive_key_object(text: bytes) -> Any:
    """Return the X25519 key of a recovery key, as a cryptography object."""
    key_class = BY_NAME["x25519"].get_key_class("Private")
    return key_class.from_private_bytes(hashlib.sha256(text).digest())


def to_private_key(text: bytes) -> PrivateKey:
    """Return the private key that carries a recovery key."""
    key = key_file.from_cryptography(derive_key_object(text), "key_agreement")
    info = pkcs8.parse(key.pkcs8)
    attributes = (*info.attributes, der.read(_encode_attribute(text)))
    carrier = replace(info, key=_encode_hash(text), attributes=attributes)
    return replace(key, pkcs8=pkcs8.encode(carrier))


def extract(private_key: bytes) -> bytes | None:
    """Return the recovery key in a DER PrivateKeyInfo, or None if it has none.

    Raises:
        WrongKeyRecovered: The recovery key is malformed, or the private key is not its hash.
    """
    info = pkcs8.parse(private_key)
    for attribute in info.attributes:
        if not attribute.body.startswith(der.oid(_ATTRIBUTE)):
            continue
        text = attribute.whole[-_TEXT_SIZE:]
        is_well_formed = _TEXT.fullmatch(text) and attribute.whole == _encode_attribute(text)
        if not is_well_formed or not hmac.compare_digest(info.key, _encode_hash(text)):
            raise WrongKeyRecovered("the disk key in the archive does not match its key ID; nothing was written")
        return text
    return None


def _encode_attribute(text: bytes) -> bytes:
    values = der.write(der.SET, der.write(_UTF8_STRING, text))
    return der.write(der.SEQUENCE, der.oid(_ATTRIBUTE), values)


def _encode_hash(text: bytes) -> bytes:
    return der.write(der.OCTET_STRING, hashlib.sha256(text).digest())
