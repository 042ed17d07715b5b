# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypted files that are decrypted as they are read: openssl wrote them, and the limit is made small."""

from __future__ import annotations

import os
import random
from pathlib import Path
from typing import Any

import pytest
from encrypted_data import encrypted_mail
from encrypted_data.encrypted_mail import Person

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms import (
    large_messages,
    messages,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der

PLAIN = random.Random(2).randbytes(300_007)


class Kept(streamed_output.HashingOutput):
    """An output in memory."""

    content = b""

    def write(self, content: Any) -> None:
        super().write(content)
        self.content += bytes(content)

    def restart(self) -> None:
        super().restart()
        self.content = b""


@pytest.fixture(scope="module")
def people(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Person]:
    folder = tmp_path_factory.mktemp("people")
    return {
        name: encrypted_mail.create_person(folder, name, kind)
        for name, kind in (("rsa", "rsa"), ("ec", "p256"), ("x", "rsa"))
    }


def decrypt(path: Path, content: bytes, *keys: Decryptor) -> tuple[bytes, str]:
    path.write_bytes(content)
    output = Kept()
    with path.open("rb") as file:
        key = large_messages.decrypt(file.fileno(), len(content), keys, output)
    return output.content, key.key_id


@pytest.mark.parametrize("chunk", [4096, 4 << 20])
@pytest.mark.parametrize("cipher", ["-aes-256-cbc", "-des3", "-aes-256-gcm"])
@pytest.mark.parametrize("stream", [(), ("-stream",)])
def test_what_openssl_writes(
    people: dict[str, Person], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, cipher: str, stream: tuple, chunk: int
) -> None:
    monkeypatch.setattr(large_messages, "_CHUNK_SIZE", chunk)
    for name in ("rsa", "ec"):
        person = people[name]
        message = person.encrypt(PLAIN, cipher, *stream)
        keys = [other.decryptor() for other in people.values()]
        assert decrypt(tmp_path / "x", message, *keys) == (PLAIN, person.decryptor().key_id)
        assert decrypt(tmp_path / "x", message, person.decryptor(with_certificate=False))[0] == PLAIN
        for broken in (
            message[:-1000],
            message[: len(message) // 2] + os.urandom(16) + message[len(message) // 2 + 16 :],
        ):
            if cipher == "-aes-256-gcm" or len(broken) < len(message):
                with pytest.raises(errors.DataError):
                    decrypt(tmp_path / "x", broken, *keys)


def test_what_is_refused(people: dict[str, Person], tmp_path: Path) -> None:
    person = people["rsa"]
    cases = {
        errors.NoKeyForData: people["x"].encrypt(PLAIN),
        errors.NotEncrypted: person.sign(PLAIN, "-nodetach", "-binary", "-outform", "DER"),
        errors.DataTooLarge: person.encrypt(PLAIN, form="PEM"),
        errors.DataDamaged: b"0\x82\xff\xff" + PLAIN,
    }
    for error, content in cases.items():
        with pytest.raises(error):
            decrypt(tmp_path / "x", content, person.decryptor())


def test_noise_from_a_key_that_is_not_named_does_not_mean_damage(people, tmp_path, monkeypatch):
    monkeypatch.setattr(Decryptor, "try_decrypt_content_key", lambda _self, _encrypted, size: (os.urandom(size), True))
    message = people["x"].encrypt(PLAIN, "-aes-256-gcm")
    with pytest.raises(errors.NoKeyForData):
        decrypt(tmp_path / "x", message, people["rsa"].decryptor())
    with pytest.raises(errors.DataNotOpened):
        decrypt(tmp_path / "x", message, people["x"].decryptor())


def test_signed_content_is_a_message_again(people: dict[str, Person], tmp_path: Path) -> None:
    person = people["rsa"]
    signed = person.sign(PLAIN, "-nodetach", "-binary", "-outform", "DER")
    dummy, explicit = der.read_sequence(signed)
    message = person.encrypt(explicit.body).replace(messages.DATA, messages.SIGNED_DATA)
    opened, dummy = decrypt(tmp_path / "x", message, person.decryptor())
    verified = encrypted_mail.openssl("cms", "-verify", "-noverify", "-binary", "-inform", "DER", stdin=opened)
    assert verified == PLAIN
