# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Where the library refuses RSA PKCS#1 v1.5 encryption, the error names FIPS mode and does not blame the key."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import DataUnsupported, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import (
    RSA_OAEP,
    RSA_PKCS1,
    Decryptor,
    EncryptedKey,
    RecipientId,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.efs import efs_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import envelope


def refusing(operation: Any) -> Any:
    def call(data: bytes, scheme: Any) -> Any:
        if isinstance(scheme, padding.PKCS1v15):
            raise ValueError("failed")
        return operation(data, scheme)

    return call


def test_decryption_names_fips_and_oaep_still_works() -> None:
    key, content_key = rsa.generate_private_key(65537, 2048), bytes(16)
    decryptor = Decryptor("key", SimpleNamespace(public_key=key.public_key, decrypt=refusing(key.decrypt)))
    wrapped = key.public_key().encrypt(content_key, padding.PKCS1v15())
    with pytest.raises(DataUnsupported, match="FIPS"):
        decryptor.decrypt_content_key(EncryptedKey(RecipientId(), RSA_PKCS1, wrapped), 16)
    file: Any = SimpleNamespace(holders=[SimpleNamespace(key=EncryptedKey(RecipientId(), RSA_PKCS1, wrapped))])
    with pytest.raises(DataUnsupported, match="FIPS"):
        efs_keys.decrypt_file_key(file, [decryptor])
    wrapped = key.public_key().encrypt(content_key, padding.OAEP(padding.MGF1(hashes.SHA256()), hashes.SHA256(), None))
    assert (
        decryptor.decrypt_content_key(EncryptedKey(RecipientId(), RSA_OAEP, wrapped, "sha256", "sha256"), 16)
        == content_key
    )


def test_delivery_by_mail_names_fips(monkeypatch: pytest.MonkeyPatch) -> None:
    recipient = SimpleNamespace(is_rsa=True, public_key=SimpleNamespace(encrypt=refusing(None)))
    monkeypatch.setattr(envelope.cms_parts, "read_certificate_recipient", lambda certificate: recipient)
    with pytest.raises(OptionError, match="FIPS"):
        envelope._encode_enveloped(b"content", b"")
