# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Data recovery decrypts what OpenSSL 3.6 encrypts to ML-KEM keys."""

from __future__ import annotations

import json
import ssl
from pathlib import Path

import pytest
from key_files.post_quantum_files import CertifiedKey, create_ca, create_certified_key, create_layered_scene, openssl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    DataError,
    DataNotOpened,
    DataUnsupported,
    NoKeyForData,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms import (
    large_messages,
    messages,
    signers,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.streamed_output import (
    HashingOutput,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import der
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file

Keys = dict[str, CertifiedKey]
CONTENT = b"Content-Type: text/plain\r\n\r\nThe contract is signed.\r\n"
GENERATIONS = ("rsa", "ec", "kem768", "kem1024", "renewed")
VARIANTS = [
    "",
    "-aes128",
    "-aes192",
    "-des3",
    "-camellia256",
    "-aes-128-gcm",
    "-aes-192-gcm",
    "-aes-256-gcm",
    "-aes128 -aes256-wrap",
    "-des3-wrap",
    "-wrap id-aes128-wrap-pad",
    "-wrap id-aes192-wrap-pad",
    "-wrap id-aes256-wrap-pad",
    "-recip_kdf HKDF-SHA384",
    "-recip_kdf HKDF-SHA512",
    "-recip_ukm 0102030405",
    "-keyid",
    "-stream",
    "-aes-128-gcm -recip_kdf HKDF-SHA512 -recip_ukm 00ff -keyid -stream",
]


@pytest.fixture(name="keys", scope="module")
def _keys(tmp_path_factory: pytest.TempPathFactory) -> Keys:
    directory = tmp_path_factory.mktemp("keys")
    ca = create_ca(directory / "ca")
    kinds = {
        "rsa": ("RSA", "keyEncipherment"),
        "ec": ("EC", "keyAgreement"),
        "kem512": ("ML-KEM-512", "keyEncipherment"),
        "kem768": ("ML-KEM-768", "keyEncipherment"),
        "kem1024": ("ML-KEM-1024", "keyEncipherment"),
        "renewed": ("ML-KEM-768", "keyEncipherment"),
        "signer": ("ML-DSA-65", "digitalSignature"),
    }
    return {name: create_certified_key(ca, directory / f"{name}.key", *kind) for name, kind in kinds.items()}


@pytest.fixture(name="decryptors", scope="module")
def _decryptors(keys: Keys) -> dict[str, Decryptor]:
    decryptors = {}
    for name in GENERATIONS:
        private_key = key_file.to_cryptography(key_file.load(keys[name].key.read_bytes()))
        certificate = ssl.PEM_cert_to_DER_cert(keys[name].certificate.read_text())
        decryptors[name] = Decryptor(name, private_key, [certificate])
    return decryptors


def decrypt_as_stream(path: Path, message: bytes, decryptors: list[Decryptor]) -> None:
    """Decrypt a message as a large file, and assert that it yields CONTENT."""
    path.write_bytes(message)
    output = HashingOutput()
    with path.open("rb") as file:
        large_messages.decrypt(file.fileno(), len(message), decryptors, output)
    path.write_bytes(CONTENT)
    assert output.matches_file(str(path))


def sign(signer: CertifiedKey, *options: str) -> bytes:
    identity = ("-signer", signer.certificate, "-inkey", signer.key)
    return openssl("cms", "-sign", *identity, *options, stdin=CONTENT)


@pytest.mark.full(except_first=6)
@pytest.mark.parametrize("name", ["kem768", "kem1024"])
@pytest.mark.parametrize("options", VARIANTS)
def test_variants(keys: Keys, decryptors: dict, tmp_path: Path, name: str, options: str) -> None:
    message = keys[name].encrypt(CONTENT, *options.split())
    certified = list(reversed(decryptors.values()))
    uncertified = [Decryptor(key.name, key.private_key) for key in certified]
    for candidates in (certified, uncertified):
        decrypted = messages.decrypt(message, candidates)
        assert (decrypted.content, decrypted.decrypted_by.name) == (CONTENT, name)
        decrypt_as_stream(tmp_path / "large", message, candidates)


def test_each_of_mixed_recipients_decrypts(keys: Keys, decryptors: dict) -> None:
    others = [keys[name].certificate for name in GENERATIONS]
    message = keys["kem512"].encrypt(CONTENT, "-pwri_password", "a password", *others)
    for decryptor in decryptors.values():
        assert messages.decrypt(message, [decryptor]).content == CONTENT


@pytest.mark.parametrize("name", GENERATIONS)
def test_the_missing_key_is_named(keys: Keys, decryptors: dict, name: str) -> None:
    serial = openssl("x509", "-in", keys[name].certificate, "-noout", "-serial").removeprefix(b"serial=")
    others = [key for key in decryptors.values() if key.name != name]
    with pytest.raises(NoKeyForData, match=f"serial number {int(serial, 16):x}"):
        messages.decrypt(keys[name].encrypt(CONTENT), others)


@pytest.mark.parametrize(
    ("written", "replacement", "cause"),
    [
        ("2.16.840.1.101.3.4.4.2", "2.16.840.1.101.3.4.4.1", "unsupported algorithm"),
        ("1.2.840.113549.1.9.16.3.28", "1.2.840.113549.1.9.16.3.99", "unsupported key derivation function"),
        ("2.16.840.1.101.3.4.1.45", "2.16.840.1.101.3.4.1.99", "unsupported key wrap"),
        ("2.16.840.1.101.3.4.1.45", "2.16.840.1.101.3.4.1.5", "key length does not match"),
        ("1.2.840.113549.1.9.16.13.3", "1.2.840.113549.1.9.16.13.1", "another kind of recipient"),
    ],
)
def test_unsupported_recipients(keys: Keys, decryptors: dict, written: str, replacement: str, cause: str) -> None:
    message = keys["kem768"].encrypt(CONTENT).replace(der.oid(written), der.oid(replacement))
    with pytest.raises(NoKeyForData, match=cause):
        messages.decrypt(message, [decryptors["kem768"]])


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("cipher", ["-aria256", "-sm4", "-aes-128-ofb", "-aes-128-cfb", "-aes-128-ecb"])
def test_unsupported_ciphers(keys: Keys, decryptors: dict, cipher: str) -> None:
    with pytest.raises(DataUnsupported, match="unsupported cipher"):
        messages.decrypt(keys["kem768"].encrypt(CONTENT, cipher), [decryptors["kem768"]])


def test_an_altered_recipient_never_yields_other_content(keys: Keys, decryptors: dict) -> None:
    message = keys["kem768"].encrypt(CONTENT, "-recip_ukm", "0102")
    failures = 0
    for offset in range(message.index(messages.DATA)):
        altered = bytearray(message)
        altered[offset] ^= 1
        try:
            assert messages.decrypt(bytes(altered), [decryptors["kem768"]]).content == CONTENT
        except DataError:
            failures += 1
    assert failures > 1088  # the size of the KEM ciphertext


@pytest.mark.parametrize("name", ["ec", "kem768"])
def test_no_random_key_replaces_one_that_does_not_unwrap(
    keys: Keys, decryptors: dict, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    """One random key in 256 yields a valid CBC padding, as the one here would."""
    message = keys[name].encrypt(CONTENT)
    (recipient,) = messages.parse_envelope(message).keys
    content_key = decryptors[name].decrypt_content_key(recipient, 32)
    monkeypatch.setattr("os.urandom", lambda _size: content_key)

    altered = message.replace(recipient.ciphertext, recipient.ciphertext[::-1])
    with pytest.raises(DataNotOpened):
        messages.decrypt(altered, [decryptors[name]])
    with pytest.raises(DataNotOpened):
        decrypt_as_stream(tmp_path / "large", altered, [decryptors[name]])


def test_ml_dsa_signatures_are_verified(keys: Keys) -> None:
    opaque = ("-nodetach", "-outform", "DER")
    signed = sign(keys["signer"], "-md", "sha512", *opaque)
    assert signers.describe_signers(signed, CONTENT) == ["CN=signer"]

    invalid = ["CN=signer (the signature does not verify)"]
    assert signers.describe_signers(signed, b"other content") == invalid
    assert signers.describe_signers(signed[:-200] + bytes(200), CONTENT) == invalid

    unchecked = ["CN=signer (the signature was not checked)"]
    assert signers.describe_signers(sign(keys["signer"], "-md", "shake256", *opaque), CONTENT) == unchecked
    unknown_type = signed.replace(der.oid("2.16.840.1.101.3.4.3.18"), der.oid("2.16.840.1.101.3.4.3.99"))
    assert signers.describe_signers(unknown_type, CONTENT) == unchecked


def test_a_mailbox_is_decrypted_with_all_archived_generations(keys: Keys, tmp_path: Path) -> None:
    scene = create_layered_scene(tmp_path)
    items = [
        {
            "key": str(keys[name].key),
            "usage": "key_agreement" if name == "ec" else "key_transport",
            "certificates": [str(keys[name].certificate)],
        }
        for name in GENERATIONS
    ]
    scene.machine("laptop").run("key_archive", keys=items, key_owner="alice", recovery_groups=scene.groups())

    host = scene.machine("worker")
    mails = [keys[name].encrypt(CONTENT, form="SMIME") for name in GENERATIONS]
    mails.append(keys["kem768"].encrypt(sign(keys["signer"], "-md", "sha512", "-nodetach"), form="SMIME"))
    header = b"From bob@example.com Mon Jan  5 10:00:00 2026\nFrom: bob@example.com\n"
    (host.folder / "mbox").write_bytes(b"".join(header + mail for mail in mails))
    clear_signed = keys["kem1024"].encrypt(sign(keys["signer"], "-md", "sha512"), form="SMIME")
    (host.folder / "signed.eml").write_bytes(clear_signed)

    requester = scene.requester(host)
    request_id = host.run("recovery_request", key_owner="alice", reason="a test", **requester)["request_id"]
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "alice")
    case = host.folder / "case"
    host.run(
        "data_recovery",
        request_id=request_id,
        sources=[{"src": str(host.folder / name), "dest": str(case / name)} for name in ("mbox", "signed.eml")],
        seal={"folder": str(case), **requester},
        report=str(case / "report"),
        unwrap_signatures=True,
    )

    assert (case / "mbox").read_bytes().count(b"The contract is signed.") == len(mails)
    assert openssl("cms", "-verify", "-noverify", "-in", case / "signed.eml") == CONTENT
    rows = [json.loads(line) for line in (case / "report").read_text().splitlines()]
    assert [row["key_ids"] for row in rows] == [[keys[name].key_id] for name in (*GENERATIONS, "kem768", "kem1024")]
    assert rows[-2]["signed_by"] == ["CN=signer"]
