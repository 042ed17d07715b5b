# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Data recovery decrypts what Bouncy Castle encrypts to an ML-KEM key."""

from __future__ import annotations

import ssl
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    DataError,
    DataNotOpened,
    NoKeyForData,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms import messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file

VECTORS = Path(__file__).resolve().parents[5] / "vectors/bouncy-castle"
SHA256 = der.oid("2.16.840.1.101.3.4.2.1")


@pytest.fixture(name="decryptor", scope="module")
def _decryptor() -> Decryptor:
    private_key = key_file.to_cryptography(key_file.load((VECTORS / "recipient.key").read_bytes()))
    return Decryptor("alice", private_key, [ssl.PEM_cert_to_DER_cert((VECTORS / "recipient.pem").read_text())])


@pytest.mark.parametrize("name", ["kdf3", "hkdf"])
def test_each_key_derivation_is_decrypted(decryptor: Decryptor, name: str) -> None:
    assert b"secret report" in messages.decrypt((VECTORS / f"{name}.p7m").read_bytes(), [decryptor]).content


def test_kdf3_uses_the_hash_algorithm_that_the_message_names(decryptor: Decryptor) -> None:
    message = (VECTORS / "kdf3.p7m").read_bytes()
    with pytest.raises(DataNotOpened):
        messages.decrypt(message.replace(SHA256, der.oid("2.16.840.1.101.3.4.2.3")), [decryptor])
    with pytest.raises(NoKeyForData, match="unsupported hash algorithm for KDF3"):
        messages.decrypt(message.replace(SHA256, der.oid("2.16.840.1.101.3.4.2.99")), [decryptor])


def test_a_damaged_parameter_of_kdf3_is_a_data_error(decryptor: Decryptor) -> None:
    message = (VECTORS / "kdf3.p7m").read_bytes()
    start = message.index(SHA256)
    for offset in range(start - 1, start + len(SHA256)):
        damaged = bytearray(message)
        damaged[offset] ^= 0x20
        with pytest.raises(DataError):
            messages.decrypt(bytes(damaged), [decryptor])
