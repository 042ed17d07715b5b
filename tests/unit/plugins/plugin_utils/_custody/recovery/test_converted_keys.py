# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An X25519 key that was converted from an Ed25519 key counts as that key, whichever of them appears first."""

from __future__ import annotations

import pytest
from auditing import discovering
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519
from key_files import converted_keys
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FrozenRefused, SigningRegisterRefused
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import curve25519, identity
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import alarms, signing_register
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault


class Pair:
    """An Ed25519 key on the host signer, and its conversion on mail1."""

    def __init__(self, scene: story.Scene) -> None:
        self.scene = scene
        self.signer = scene.machine("signer")
        self.host = scene.machine("mail1")
        self.original = ed25519.Ed25519PrivateKey.generate()
        self.path = converted_keys.write_key(self.signer.folder / "sign.key", self.original)
        self.converted_path = converted_keys.convert_file(self.path, self.host.folder / "mail.key")
        self.key_id = identity.key_id_of_private_key(converted_keys.convert(self.original))

    def open(self):
        return open_vault({"path": str(self.scene.vault_path)}, False)

    def provision_original(self, **options):
        item = {"key": str(self.path), "usage": "signature", "algorithm": "ed25519", "regenerate": "never"}
        self.signer.run("private_key", keys=[item], **options)

    def archive_original(self):
        self.scene.archive(self.signer, "sign.key", item={"usage": "signature"})

    def register(self):
        with self.open() as vault:
            signing_register.register(vault, [story.build_signing_entry(self.original)])

    def register_without_proof(self):
        with self.open() as vault:
            vault.create({paths.signing_key(identity.key_id_of_private_key(self.original)): b"squatted"})

    def certify(self):
        host_side.openssl(
            "req",
            "-new",
            "-key",
            self.path,
            "-subj",
            "/CN=signer",
            "-addext",
            "keyUsage=digitalSignature",
            "-out",
            self.signer.folder / "sign.csr",
        )

    def authorize(self):
        line = self.original.public_key().public_bytes(
            serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH
        )
        (self.signer.folder / "authorized_keys").write_bytes(line)

    def copy(self):
        converted_keys.write_key(self.signer.folder / "copy.key", self.original)

    def audit(self):
        gathered = {host.name: discovering.look(host.folder, contents=True) for host in (self.signer, self.host)}
        return self.host.run("fleet_audit", gathered=gathered, weak_keys="off")["audit"]["findings"]

    def read_response(self):
        """Return whether the converted key has an alarm, and the number of its freezes."""
        with self.open() as vault:
            return bool(alarms.read(vault, [self.key_id])), len(
                freezes.read_contents(vault, [self.key_id])[self.key_id]
            )


@pytest.fixture
def pair(scene):
    return Pair(scene)


@pytest.fixture
def archived(pair):
    assert pair.scene.archive(pair.host)["changed"]
    return pair


def encode_public_key(key):
    return key.public_key().public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)


def test_the_public_keys_are_related_for_both_signs():
    signs = set()
    for _trial in range(64):
        key = ed25519.Ed25519PrivateKey.generate()
        original = encode_public_key(key)
        converted = encode_public_key(converted_keys.convert(key))
        assert curve25519.find_converted_id(original) == identity.key_id(converted)
        signs.add(curve25519.list_originals(converted).index(original))
    assert signs == {0, 1}
    assert curve25519.find_converted_id(original[:-32] + (1).to_bytes(32, "little")) is None
    assert curve25519.list_originals(converted[:-32] + (2**255 - 20).to_bytes(32, "little")) == ()


@pytest.mark.parametrize("register", [Pair.provision_original, Pair.archive_original, Pair.register_without_proof])
def test_a_registered_original_prevents_archiving(pair, register):
    pair.scene.generate(pair.signer, "other.key", "signature")  # creates the vault
    register(pair)
    assert pair.scene.archive(pair.host)["error_class"] == "SigningRegisterRefused"
    assert any("apply refuses it" in str(row) for row in pair.audit() if row["key_id"] == pair.key_id)


def test_an_import_finds_the_original_in_another_file(pair):
    old = pair.host.folder / "old"
    old.mkdir(mode=0o700)
    for path in (pair.path, pair.converted_path):
        host_side.openssl(
            "pkcs12",
            "-export",
            "-nocerts",
            "-inkey",
            path,
            "-passout",
            "pass:secret",
            "-out",
            old / f"{path.stem}.pfx",
        )
    listed = pair.host.folder / "list.csv"
    listed.touch(0o600)
    listed.write_text("file,password,owner\nmail.pfx,secret,alice\nsign.pfx,secret,alice\n")
    result = pair.host.run("key_import", recovery_groups=pair.scene.groups(), path=str(old), list=str(listed))
    assert [result["counts"][name] for name in ("archived", "dual_use", "signing")] == [0, 1, 1]


@pytest.mark.parametrize("register", [Pair.provision_original, Pair.archive_original])
def test_a_later_registration_freezes_the_archive_once(archived, register):
    with pytest.raises(SigningRegisterRefused, match=f"ALARM.*{archived.key_id}.*replace both.*Revoke"):
        register(archived)
    with pytest.raises(FrozenRefused):
        archived.scene.ask(archived.host, [archived.key_id])
    archived.audit()
    assert archived.read_response() == (True, 1)


def test_check_mode_predicts_the_alarm_and_writes_nothing(archived):
    with pytest.raises(SigningRegisterRefused, match="ALARM"):
        archived.provision_original(check_mode=True)
    assert archived.read_response() == (False, 0)


def test_a_registration_during_archiving_freezes_the_archive(pair):
    def register_while_sealing(step, relay):
        if step == "seal":
            pair.register()
        return relay

    pair.scene.generate(pair.signer, "other.key", "signature")  # creates the vault
    pair.host.on_relay = register_while_sealing
    with pytest.raises(SigningRegisterRefused, match="ALARM"):
        pair.scene.archive(pair.host)
    assert pair.read_response() == (True, 1)


def test_later_evidence_on_the_host_raises_only_the_alarm(archived):
    archived.authorize()
    result = archived.scene.archive(archived.host, authorized_keys=[str(archived.signer.folder / "authorized_keys")])
    assert result["error_class"] == "ConvertedKeyRefused"
    assert archived.read_response() == (True, 0)


@pytest.mark.parametrize(
    ("plant", "freeze_count"),
    [(Pair.register, 1), (Pair.certify, 1), (Pair.register_without_proof, 0), (Pair.authorize, 0), (Pair.copy, 0)],
)
def test_the_audit_freezes_only_on_proof(archived, plant, freeze_count):
    plant(archived)
    archived.path.unlink()
    for _run in range(2):
        (finding,) = (row for row in archived.audit() if "onverted from the Ed25519 key" in row["detail"])
        assert finding["key_id"] == archived.key_id
        assert archived.read_response() == (True, freeze_count)
