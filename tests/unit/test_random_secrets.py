# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Every secret key and password comes from the system's random generator, and is used once.

A round trip cannot show this: a message that is encrypted with a constant key decrypts just as well.
"""

from __future__ import annotations

import datetime
import email
import os
import random

import pytest
from asn1crypto import cms
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from key_files.people_station import Station

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.sealing import (
    cms_open,
    cms_seal,
    post_quantum_keys,
    post_quantum_layer,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import envelope, passwords
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.disks import disk_key, relayed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_logins

CONTENT = b"a secret"


@pytest.fixture
def drawn(monkeypatch):
    """The values that ``os.urandom`` has returned."""
    values = []
    urandom = os.urandom

    def draw(size):
        values.append(urandom(size))
        return values[-1]

    monkeypatch.setattr(os, "urandom", draw)
    return values


@pytest.fixture(scope="module")
def certificate():
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name.from_rfc4514_string("CN=recipient")
    now = datetime.datetime.now(datetime.UTC)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, now, now + datetime.timedelta(days=1))
    return builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.DER)


def take_key(drawn):
    """Return the only AES-256 key that was drawn since the last call."""
    (key,) = [value for value in drawn if len(value) == 32]
    drawn.clear()
    return key


def seal_with_kek(_certificate):
    return cms_seal.seal_with_keks(CONTENT, [("00" * 16, b"k" * 32)])


def seal_to_certificate(certificate):
    return cms_seal.seal_to_certificate(CONTENT, certificate)


def add_post_quantum_layer(_certificate):
    public_key = post_quantum_keys.encode_public_key(post_quantum_keys.generate("ml-kem-768"))
    return post_quantum_layer.add_layer(CONTENT, post_quantum_layer.read_recipient(public_key))


@pytest.mark.parametrize("seal", [seal_with_kek, seal_to_certificate, add_post_quantum_layer])
def test_each_sealed_message_has_a_random_key_and_nonce(seal, certificate, drawn):
    for _repetition in range(2):
        message = cms_open.parse_envelope(seal(certificate))
        assert message.nonce in drawn
        assert AESGCM(take_key(drawn)).decrypt(message.nonce, message.ciphertext + message.tag, None) == CONTENT


def test_each_mail_has_a_random_key_and_iv(certificate, drawn):
    header = envelope.MailHeader("", "", "Your key", "key.p12")
    for _repetition in range(2):
        mail = email.message_from_bytes(envelope.encrypt_as_mail(CONTENT, certificate, header, "text/plain"))
        encrypted = cms.ContentInfo.load(mail.get_payload(decode=True))["content"]["encrypted_content_info"]
        iv = encrypted["content_encryption_algorithm"].encryption_iv
        assert iv in drawn
        decryptor = Cipher(algorithms.AES(take_key(drawn)), modes.CBC(iv)).decryptor()
        assert canonical.encode_base64(CONTENT).encode() in decryptor.update(encrypted["encrypted_content"].native)


def test_each_relayed_disk_key_has_a_random_one_time_key(tmp_path, drawn):
    for _repetition in range(2):
        relayed = relayed_keys.generate(str(tmp_path), "volume")
        encrypted = canonical.decode_base64(relayed["encrypted"])
        text = AESGCM(take_key(drawn)).decrypt(bytes(12), encrypted, relayed["key_id"].encode())
        assert disk_key.to_private_key(text).facts.key_id == relayed["key_id"]


@pytest.mark.parametrize("generate", [passwords.generate, disk_key.generate], ids=["password", "disk key"])
def test_no_part_of_a_generated_secret_is_predictable(generate):
    state = random.getstate()
    texts = [os.fsdecode(generate()) for _repetition in range(20)]
    assert random.getstate() == state, "the module random is predictable"

    for characters in zip(*(text.replace("-", "") for text in texts)):
        assert len(set(characters)) > 1
    assert any(len(set(text.split("-"))) == text.count("-") + 1 for text in texts), "a group is repeated"


def test_each_file_of_a_person_has_a_generated_password_of_its_own(tmp_path, monkeypatch):
    generated = [passwords.generate(), passwords.generate()]
    monkeypatch.setattr(passwords, "generate", iter(generated).__next__)
    station = Station(tmp_path)
    for token, password in zip(("first", "second"), generated):
        station.deliver(station.prepare(token))
        assert station.read_password(token) == password


def test_each_run_has_its_own_secret_for_rejected_pins():
    memories = [run_logins.RunMemory(), run_logins.RunMemory()]
    for memory in memories:
        memory.close()
    first, second = (bytes.fromhex(memory.secret) for memory in memories)
    assert first != second and len(first) == 32
