# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""OAEP decoding for cards that only do raw RSA: it accepts and refuses the same paddings as cryptography."""

from __future__ import annotations

import hashlib
import itertools
from dataclasses import dataclass

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.tokens import card

HASHES = ("sha1", "sha224", "sha256", "sha384", "sha512")
SIZE = 256


@dataclass(frozen=True)
class Scheme:
    key: rsa.RSAPrivateKey
    hash_name: str
    mask_name: str

    def digest(self, label: bytes) -> bytes:
        return hashlib.new(self.hash_name, label).digest()

    def padding_of(self, label: bytes) -> padding.OAEP:
        main, mask = (getattr(hashes, name.upper())() for name in (self.hash_name, self.mask_name))
        return padding.OAEP(padding.MGF1(mask), main, label or None)

    def encode_by_library(self, message: bytes, label: bytes) -> bytes:
        ciphertext = int.from_bytes(self.key.public_key().encrypt(message, self.padding_of(label)), "big")
        key = self.key.private_numbers()
        first, second = pow(ciphertext, key.dmp1, key.p), pow(ciphertext, key.dmq1, key.q)
        return (second + key.q * ((first - second) * key.iqmp % key.p)).to_bytes(SIZE, "big")

    def encode(self, label_hash: bytes, tail: bytes) -> bytes:
        """RFC 8017 section 7.1.1, with any bytes in place of the separator and the message."""
        seed = self.digest(b"seed")
        masked = self.mask(label_hash + tail.rjust(SIZE - 1 - 2 * len(seed), b"\0"), seed)
        return b"\0" + self.mask(seed, masked) + masked

    def mask(self, data: bytes, seed: bytes) -> bytes:
        stream = b"".join(hashlib.new(self.mask_name, seed + bytes([0, 0, 0, count])).digest() for count in range(13))
        return bytes(left ^ right for left, right in zip(data, stream))

    def decode_by_library(self, block: bytes, label: bytes) -> bytes:
        key = self.key.public_key().public_numbers()
        ciphertext = pow(int.from_bytes(block, "big"), key.e, key.n).to_bytes(SIZE, "big")
        return self.key.decrypt(ciphertext, self.padding_of(label))

    def decode(self, block: bytes, label: bytes) -> bytes:
        return card._remove_oaep(block, self.hash_name, label, self.mask_name)


@pytest.fixture(scope="module", name="key")
def generate_key() -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(65537, 8 * SIZE)


@pytest.fixture(name="scheme", params=list(itertools.product(HASHES, HASHES)), ids="-".join)
def choose_scheme(request: pytest.FixtureRequest, key: rsa.RSAPrivateKey) -> Scheme:
    return Scheme(key, *request.param)


def flip(data: bytes, offset: int) -> bytes:
    changed = bytearray(data)
    changed[offset] ^= 1
    return bytes(changed)


def test_valid_paddings_give_the_message(scheme: Scheme) -> None:
    longest = bytes(range(SIZE - 2 * len(scheme.digest(b"")) - 2))
    for message, label in itertools.product((b"", b"\1\0\1key\0", longest), (b"", b"\0label" * 50)):
        assert scheme.decode(scheme.encode_by_library(message, label), label) == message


@pytest.mark.parametrize("label", [b"", b"label"])
def test_malformed_paddings_are_refused_with_one_error(scheme: Scheme, label: bytes) -> None:
    digest = scheme.digest(label)
    valid = scheme.encode(digest, b"\1key")
    assert scheme.decode(valid, label) == scheme.decode_by_library(valid, label) == b"key"
    other_mask = Scheme(scheme.key, scheme.hash_name, HASHES[HASHES.index(scheme.mask_name) - 1])
    other_hash = Scheme(scheme.key, HASHES[HASHES.index(scheme.hash_name) - 1], scheme.mask_name)
    malformed = {
        "first byte is not zero": flip(valid, 0),
        "altered seed": flip(valid, 1),
        "altered data block": flip(valid, -1),
        "other label": scheme.encode(scheme.digest(b"" if label else b"other"), b"\1key"),
        "first byte of the label hash": scheme.encode(flip(digest, 0), b"\1key"),
        "last byte of the label hash": scheme.encode(flip(digest, -1), b"\1key"),
        "no separator": scheme.encode(digest, b""),
        "wrong separator": scheme.encode(digest, b"\2key"),
        "padding is not zero": scheme.encode(digest, b"\xff\0\1key"),
        "other mask hash": other_mask.encode(digest, b"\1key"),
        "other hash": other_hash.encode(other_hash.digest(label), b"\1key"),
        "PKCS#1 v1.5": b"\0\2" + b"\0key".rjust(SIZE - 2, b"\xff"),
        "all zero": bytes(SIZE),
    }
    errors = set()
    for kind, block in malformed.items():
        for decode in (scheme.decode_by_library, scheme.decode):
            try:
                decode(block, label)
            except ValueError as error:
                errors |= {repr(error)} if decode == scheme.decode else set()
            else:
                pytest.fail(f"{decode.__name__} accepts: {kind}")
    assert len(errors) == 1
