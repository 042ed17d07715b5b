# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key that an application has generated is recovered in the format that its item declares."""

from __future__ import annotations

import json
import shutil
from unittest import mock

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import x25519
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, pkcs12
from plays import host_side, problem_ends, story
from rotation.scheduling import read_objects
from simulation.applications import HOST, Application
from simulation.services import PASSPHRASE
from simulation.steps import agents

from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import service_keystores
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import file_form_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.incidents import ending_keys

ENCRYPTION = serialization.BestAvailableEncryption(PASSPHRASE.encode())


@pytest.fixture
def app(simulation) -> Application:
    application = Application(simulation)
    application.item.update(match="enc-*", mode="0640")
    return application


@pytest.fixture
def pair(tmp_path):
    """A key, and its certificate for key agreement."""
    key_path, certificate_path = tmp_path / "pair.key", tmp_path / "pair.crt"
    story.create_key_and_certificate(key_path, certificate_path, "app", "EC:P-256", "keyAgreement")
    key = serialization.load_pem_private_key(key_path.read_bytes(), None)
    return key, x509.load_pem_x509_certificate(certificate_path.read_bytes())


def write(app, name, content):
    path = app.directory / name
    path.touch(0o600)
    path.write_bytes(content)
    return path


def write_keystore(app, name, pair):
    app.item["passphrase"] = PASSPHRASE
    return write(app, name, pkcs12.serialize_key_and_certificates(b"enc", *pair, None, ENCRYPTION))


def assert_is_keystore(path, pair, alias):
    keystore = pkcs12.load_pkcs12(path.read_bytes(), PASSPHRASE.encode())
    assert keystore.key.public_key() == pair[0].public_key()
    assert (keystore.cert.certificate, keystore.cert.friendly_name) == (pair[1], alias)
    assert path.stat().st_mode & 0o777 == 0o640


def restore_host(app):
    app.run("request", **HOST, keyops_reason="a test")
    agents.exchange_letters(app.simulation, rounds=1)
    app.run("restore_host", **HOST)


def generate_identity() -> bytes:
    pkcs8 = x25519.X25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return age.encode_identity(key_file.load(pkcs8))


@pytest.mark.parametrize("declared", ["first", "before the loss", "after the loss"])
def test_restore_host_returns_a_matched_keystore_whenever_its_format_was_declared(app, pair, declared):
    path = write_keystore(app, "enc-1.p12", pair)
    if declared != "first":
        assert "Set format: pkcs12 in the item" in app.run("archive", succeeds=False).output
    app.item["format"] = "pkcs12"
    if declared != "after the loss":
        assert "recovery would" not in app.run("archive").screen
    path.unlink()
    if declared != "after the loss":
        assert f"no longer on the host: {path}" in app.run("archive").screen

    restore_host(app)

    assert_is_keystore(path, pair, b"enc")
    assert "no longer on the host" not in app.run("archive").screen


@pytest.mark.parametrize("name", ["app.p12", "app.keystore"])
def test_a_listed_keystore_that_is_its_own_certificate_returns_as_a_keystore(app, pair, name):
    path = write_keystore(app, name, pair)
    del app.item["match"]
    app.item.update(key=str(path), certificate=str(path))
    app.run("archive")
    path.unlink()

    app.recover()

    assert_is_keystore(path, pair, b"enc")
    app.run("archive")


@pytest.mark.parametrize("was_archived", [False, True])
def test_apply_names_the_item_that_archives_a_listed_keystore(app, pair, was_archived):
    path = write_keystore(app, "app.p12", pair)
    del app.item["match"]
    app.item.update(key=str(path), certificate=str(path))
    if was_archived:
        app.run("archive")

    assert f"key: {app.directory}, match: app.p12, format: pkcs12" in app.run("apply", succeeds=False).output

    del app.item["certificate"]
    app.item.update(key=str(app.directory), match="app.p12", format="pkcs12")
    app.run("apply")
    assert app.list_archived() == ["app.p12"]
    path.unlink()
    restore_host(app)
    assert_is_keystore(path, pair, b"enc")


def test_apply_asks_for_the_certificate_of_a_keystore_that_signs(app, tmp_path):
    key_path, certificate_path = tmp_path / "signing.key", tmp_path / "signing.crt"
    story.create_key_and_certificate(key_path, certificate_path, "app", "EC:P-256", "digitalSignature")
    key = serialization.load_pem_private_key(key_path.read_bytes(), None)
    path = write_keystore(app, "app.p12", (key, x509.load_pem_x509_certificate(certificate_path.read_bytes())))
    app.item = {"key": str(path), "purpose": "tls_server", "names": ["app"], "passphrase": PASSPHRASE}
    app.item.update(issuer="self_signed", verify=False)

    assert f"Set certificate: {path} in the item" in app.run("apply", succeeds=False).output

    app.item["certificate"] = str(path)
    app.run("apply")


def list_key(app, pair, encryption=None):
    """Write a key as SEC1 in PEM, and give it an item of its own."""
    content = pair[0].private_bytes(Encoding.PEM, PrivateFormat.TraditionalOpenSSL, encryption or NoEncryption())
    path = write(app, "enc.pem", content)
    del app.item["match"]
    app.item["key"] = str(path)
    return path


def test_sec1_in_pem_returns_as_it_was_even_if_it_was_archived_without_its_form(app, pair):
    path = list_key(app, pair)
    content = path.read_bytes()
    with mock.patch.object(file_form_notes, "record"):
        app.run("apply")
    app.run("apply")
    path.unlink()

    app.recover()

    assert path.read_bytes() == content
    assert not app.run("apply").changed


def test_encrypted_sec1_returns_as_it_was_only_with_the_legacy_profile(app, pair):
    path = list_key(app, pair, ENCRYPTION)
    app.item["passphrase"] = PASSPHRASE
    assert "Set profile: legacy" in app.run("apply", succeeds=False).output
    path.unlink()
    app.recover()
    assert b"BEGIN ENCRYPTED PRIVATE KEY" in path.read_bytes()

    path.unlink()
    app.item["profile"] = "legacy"
    app.recover()

    assert b"BEGIN EC PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED" in path.read_bytes()
    public_key = host_side.openssl("pkey", "-in", path, "-passin", f"pass:{PASSPHRASE}", "-pubout")
    assert serialization.load_pem_public_key(public_key) == pair[0].public_key()
    assert not app.run("apply").changed


def test_a_converted_file_returns_in_its_last_form(app, pair):
    path = list_key(app, pair)
    app.run("archive")
    path.write_bytes(host_side.openssl("pkey", "-in", path))
    app.run("archive")
    path.unlink()

    app.recover()

    assert b"BEGIN PRIVATE KEY" in path.read_bytes()


def test_a_match_returns_in_der_with_its_passphrase(app, pair):
    path = write(app, "enc-1", pair[0].private_bytes(Encoding.DER, PrivateFormat.PKCS8, ENCRYPTION))
    app.item["passphrase"] = PASSPHRASE
    app.run("archive")
    path.unlink()

    app.recover(keyops_request_places=str(path))

    key = serialization.load_der_private_key(path.read_bytes(), PASSPHRASE.encode())
    assert key.public_key() == pair[0].public_key()


@pytest.mark.parametrize("is_listed", [True, False])
def test_sec1_in_der_returns_as_it_was(app, pair, is_listed):
    content = pair[0].private_bytes(Encoding.DER, PrivateFormat.TraditionalOpenSSL, NoEncryption())
    path = write(app, "enc-1", content)
    if is_listed:
        del app.item["match"]
        app.item["key"] = str(path)
    app.run("archive")
    app.run("archive")
    assert len(read_objects(app.simulation.world.vault_path, "places/form")) == 1
    path.unlink()

    app.recover(keyops_request_places=str(path))

    assert path.read_bytes() == content
    app.run("archive")


def test_a_note_of_sec1_never_removes_the_items_passphrase(app, pair):
    path = write(app, "enc-1", pair[0].private_bytes(Encoding.DER, PrivateFormat.TraditionalOpenSSL, NoEncryption()))
    app.item["passphrase"] = PASSPHRASE
    assert "recovery-encrypts-file" in app.run("archive", succeeds=False).output
    path.unlink()

    app.recover(keyops_request_places=str(path))

    assert key_file.is_encrypted(path.read_bytes())
    app.run("archive")


def test_a_legacy_keystore_needs_its_profile_and_returns_with_it(app, pair):
    builder = PrivateFormat.PKCS12.encryption_builder().hmac_hash(hashes.SHA1())
    encryption = builder.key_cert_algorithm(pkcs12.PBES.PBESv1SHA1And3KeyTripleDESCBC).build(PASSPHRASE.encode())
    path = write(app, "enc-1.p12", pkcs12.serialize_key_and_certificates(b"enc", *pair, None, encryption))
    app.item.update(format="pkcs12", passphrase=PASSPHRASE, alias="other")
    output = app.run("archive", succeeds=False).output
    assert "Set profile: legacy in the item" in output and "Remove alias" in output
    app.item["profile"] = "legacy"
    del app.item["alias"]
    app.run("archive")
    path.unlink()

    app.recover(keyops_request_places=str(path))

    assert_is_keystore(path, pair, b"enc")
    assert service_keystores.read(path.read_bytes(), PASSPHRASE).profile == "legacy"


def test_a_listed_file_with_its_certificate_must_declare_it(app, pair):
    content = pair[0].private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path = write(app, "enc.pem", content + pair[1].public_bytes(Encoding.PEM))
    app.item = {"key": str(path), "usage": "key_agreement"}
    assert f"Set certificate: {path} in the item" in app.run("archive", succeeds=False).output

    app.item["certificate"] = str(path)
    app.run("archive")


def test_an_age_identity_is_not_recovered_with_a_passphrase(app):
    write(app, "enc-1.txt", generate_identity())
    app.item["format"] = "age"
    app.run("archive")
    (record,) = read_objects(app.simulation.world.vault_path, "records")
    copy = app.directory / "copy"
    destination = {"key_id": json.loads(record)["key_id"], "key": str(copy)}
    app.run("request", **HOST, keyops_reason="a test", keyops_request_keys=[destination])
    agents.exchange_letters(app.simulation, rounds=1)
    destination["passphrase"] = PASSPHRASE

    assert "age cannot read" in app.run("recover", succeeds=False, **HOST, keyops_recover_keys=[destination]).output
    assert not copy.exists()

    app.run("recover", **HOST, keyops_recover_keys=[{**destination, "format": "der"}])
    assert key_file.is_encrypted(copy.read_bytes())


def test_a_match_returns_with_its_certificate(app, pair):
    certificate = pair[1].public_bytes(Encoding.PEM)
    path = write(app, "enc-1", pair[0].private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + certificate)
    assert "Set format: combined in the item" in app.run("archive", succeeds=False).output
    app.item["format"] = "combined"
    app.run("archive")
    path.unlink()

    app.recover(keyops_request_places=str(path))

    assert serialization.load_pem_private_key(path.read_bytes(), None).public_key() == pair[0].public_key()
    assert certificate in path.read_bytes()


@pytest.mark.parametrize("is_pruned", [True, False])
def test_all_identities_of_a_matched_age_file_return_with_the_items_mode(app, is_pruned):
    identities = [generate_identity().splitlines()[-1] for _number in range(3)]
    path = write(app, "enc-1.txt", b"\n".join(identities[:2]) + b"\n")
    if is_pruned:
        write(app, "enc-2.txt", identities[2] + b"\n")
    app.item["format"] = "age"
    app.run("archive")
    app.run("audit")
    path.unlink()
    assert ("2 archived key(s) are no longer on the host" in app.run("archive").screen) == (not is_pruned)

    app.recover(**({"keyops_request_places": str(path)} if is_pruned else {}))

    assert [line for line in path.read_bytes().splitlines() if line.startswith(b"AGE-")] == identities[:2]
    assert path.stat().st_mode & 0o777 == 0o640
    assert "no longer on the host" not in app.run("archive").screen


@pytest.mark.parametrize("has_format", [True, False])
def test_a_key_ends_with_its_host_only_if_its_keystore_is_its_home(app, pair, has_format, monkeypatch):
    write_keystore(app, "enc-1.p12", pair)
    if has_format:
        app.item.update(format="PKCS12", alias="enc")
    app.run("archive", succeeds=has_format)
    (app.directory / "enc-1.p12").unlink()
    classify = ending_keys.classify
    classified = []

    def record_result(*arguments):
        classified.append(classify(*arguments))
        return classified[-1]

    monkeypatch.setattr(ending_keys, "classify", record_result)

    app.run("retire_host", **HOST, keyops_reason="a test")

    assert bool(classified[-1]["host1"].ending) == has_format
    assert bool(classified[-1]["host1"].outliving) != has_format


@pytest.mark.parametrize("declared_by", ["match", "format", "certificate"])
def test_a_host_is_retired_after_its_keystore_is_moved_away(app, pair, declared_by, tmp_path):
    path = write_keystore(app, "enc-1.p12", pair)
    if declared_by == "format":
        app.item.update(format="pkcs12", alias="enc")
    if declared_by == "certificate":
        del app.item["match"]
        app.item.update(key=str(path), certificate=str(path))
    app.run("archive", succeeds=declared_by != "match")

    refused = app.run("retire_host", succeeds=False, **HOST, keyops_reason="a test")
    assert str(path) in refused.message and "move the file away" in refused.message

    shutil.move(path, tmp_path)
    app.run("retire_host", **HOST, keyops_reason="a test")


def test_a_missing_keystore_that_is_its_own_certificate_is_lost_with_or_without_its_item(app, pair):
    path = write_keystore(app, "app.p12", pair)
    del app.item["match"]
    app.item.update(key=str(path), certificate=str(path))
    app.run("archive")
    path.unlink()

    assert "KL031" in app.run("audit", succeeds=False).message

    app.item = {"key": str(app.write("other.pem")), "usage": "key_agreement", "accept_declared_usage": True}
    archived = app.run("archive", succeeds=False)
    assert [problem.id for problem in archived.problems] == ["lost-key-without-item"]
    assert str(path) in archived.message and "other.pem" in app.list_archived()
    assert "KL061" in app.run("audit", succeeds=False).message


def test_a_keystore_that_cannot_be_rebuilt_is_refused_only_with_its_format(app, pair):
    write(app, "enc-1.p12", pkcs12.serialize_key_and_certificates(b"enc", *pair, None, NoEncryption()))
    app.item["format"] = "pkcs12"
    assert "could not rebuild this keystore" in app.run("archive", succeeds=False).output
    assert app.list_archived() == []

    del app.item["format"]
    assert "Before you can set format: pkcs12" in app.run("archive", succeeds=False).output
    assert app.list_archived() == ["enc-1.p12"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"format": "der", "match": None}, "der applies only with match"),
        ({"format": "der", "alias": "enc"}, "only with format: pkcs12"),
        ({"format": "der", "profile": "legacy"}, "only to a keystore"),
        ({"format": "pkcs12", "alias": "a\nb"}, "printable text"),
        ({"format": "age", "passphrase": PASSPHRASE}, "encrypted identity file is not supported"),
    ],
)
def test_a_format_that_does_not_apply_is_refused(app, options, message):
    app.item.update(options)
    assert message in app.run("archive", succeeds=False).output


def test_overwritten_identities_of_a_match_are_no_finding(app):
    app.item["format"] = "age"
    for _number in range(2):
        write(app, "enc-1.txt", b"".join(generate_identity().splitlines()[-1] + b"\n" for _number in range(2)))
        app.run("archive")

    assert "KL031" not in app.run("audit").screen


def test_an_undeclared_format_is_a_problem_until_the_item_has_it(app, pair):
    write_keystore(app, "enc-1.p12", pair)
    problem_ends.check(
        "recovery-changes-format", app.archive, "Set format: pkcs12", lambda _problem: app.item.update(format="pkcs12")
    )


def test_another_alias_is_a_problem_until_it_is_removed(app, pair):
    write_keystore(app, "enc-1.p12", pair)
    app.item.update(format="pkcs12", alias="other")
    problem_ends.check("recovery-changes-alias", app.archive, "Remove alias", lambda _problem: app.item.pop("alias"))


def test_legacy_ciphers_are_a_problem_until_the_item_has_their_profile(app, pair):
    builder = PrivateFormat.PKCS12.encryption_builder().key_cert_algorithm(pkcs12.PBES.PBESv1SHA1And3KeyTripleDESCBC)
    legacy = builder.hmac_hash(hashes.SHA1()).build(PASSPHRASE.encode())
    write(app, "enc-1.p12", pkcs12.serialize_key_and_certificates(b"enc", *pair, None, legacy))
    app.item.update(format="pkcs12", passphrase=PASSPHRASE)
    problem_ends.check(
        "recovery-changes-ciphers", app.archive, "profile: legacy", lambda _problem: app.item.update(profile="legacy")
    )


def test_a_passphrase_for_unencrypted_der_is_a_problem_until_it_is_removed(app, pair):
    write(app, "enc-1", pair[0].private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()))
    app.item["passphrase"] = PASSPHRASE
    problem_ends.check(
        "recovery-encrypts-file", app.archive, "without passphrase", lambda _problem: app.item.pop("passphrase")
    )
