# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declared keystores and old certificates neither prevent archiving the key next to them, nor hide that it signs."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.filter.key_locations import key_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import EvidenceNotReadable
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.usage import certificate_reading

PASSPHRASE = "the keystore's own"
OLD = ".0123456789abcdef"


@pytest.fixture
def host(scene: story.Scene) -> story.Machine:
    machine = scene.machine("mail1")
    scene.generate(machine)
    return machine


def certify_for_signing(key: Path) -> bytes:
    return host_side.openssl("req", "-x509", "-key", key, "-subj", "/CN=tls", "-addext", "keyUsage=digitalSignature")


def write_keystore(scene: story.Scene, path: Path, more: bytes = b"") -> None:
    """Write a keystore with a signing key, its certificate and the PEM certificates ``more``."""
    directory = scene.agents[0].folder
    certificates = scene.folder / "certificates.pem"
    certificates.write_bytes((directory / "signing.pem").read_bytes() + more)
    source = ("-inkey", directory / "signing.key", "-in", certificates)
    host_side.openssl("pkcs12", "-export", *source, "-passout", f"pass:{PASSPHRASE}", "-out", path)


def archive(scene: story.Scene, host: story.Machine, *declared: dict) -> dict:
    result = scene.archive(host, other_keys=key_locations(declared))
    assert PASSPHRASE not in json.dumps(result)
    return result


def test_a_declared_keystore_and_its_rotated_files_are_read(scene: story.Scene, host: story.Machine) -> None:
    (scene.folder / "java").mkdir()
    (scene.folder / "java/linked.p12").symlink_to(host.folder / "target")
    for name in ("tls.p12", "tls.p12.next", f"tls.p12{OLD}", "java_web.p12.next", "target", "named.p12"):
        write_keystore(scene, host.folder / name)
    declared = [
        {"key": str(host.folder / "tls.p12"), "passphrase": PASSPHRASE, "usage": "authentication"},
        {"key": str(host.folder / "named.p12#1"), "passphrase": PASSPHRASE},
        {"key": str(scene.folder / "java/web.p12"), "passphrase": PASSPHRASE, "rotation_dir": str(host.folder)},
        {"key": str(scene.folder / "java/linked.p12"), "passphrase": PASSPHRASE},
        {"key": str(host.folder / "missing.p12"), "passphrase": "another"},
        {"key": "pkcs11:object=tls", "pin": "1234"},
    ]
    result = archive(scene, host, *declared)
    assert (result["results"][0]["state"], result["warnings"]) == ("archived", [])


@pytest.mark.parametrize(
    ("name", "passphrase", "remedy"),
    [("other.p12", PASSPHRASE, "in keyops_keys"), ("tls.p12", "wrong", "does not decrypt it")],
)
def test_an_unreadable_keystore_is_still_refused(
    scene: story.Scene, host: story.Machine, name: str, passphrase: str, remedy: str
) -> None:
    write_keystore(scene, host.folder / name)
    result = archive(scene, host, {"key": str(host.folder / "tls.p12"), "passphrase": passphrase})
    assert result["error_class"] == "EvidenceNotReadable"
    assert remedy in result["msg"]


def test_an_unreadable_keystore_only_warns_once_the_key_is_archived(scene: story.Scene, host: story.Machine) -> None:
    archive(scene, host)
    write_keystore(scene, host.folder / "other.p12")
    result = archive(scene, host)
    assert result["results"][0]["state"] == "archived"
    assert "other.p12" in str(result["warnings"])


@pytest.mark.parametrize("check_mode", [False, True])
def test_an_unreadable_keystore_refuses_only_an_older_key(
    scene: story.Scene, host: story.Machine, check_mode: bool
) -> None:
    write_keystore(scene, host.folder / "other.p12")
    old, new = ({"key": str(host.folder / name), "usage": "key_agreement"} for name in ("mail.key", "new.key"))
    options = {"key_owner": "alice", "recovery_groups": scene.groups(), "check_mode": check_mode}

    assert host.run("provision", keys=[new], **options)["changed"]
    with pytest.raises(EvidenceNotReadable):
        host.run("provision", keys=[old], **options)


def test_an_unreadable_keystore_does_not_refuse_a_successor(scene: story.Scene, host: story.Machine) -> None:
    write_keystore(scene, host.folder / "other.p12")
    successor = (host.folder / "mail.key").rename(host.folder / "mail.key.next")
    result = host.run("key_archive", keys=[{"key": str(successor)}], key_owner="alice", recovery_groups=scene.groups())
    assert result["results"][0]["state"] == "archived"


def test_a_certificate_in_a_declared_keystore_is_evidence(scene: story.Scene, host: story.Machine) -> None:
    write_keystore(scene, host.folder / "tls.p12", certify_for_signing(host.folder / "mail.key"))
    result = archive(scene, host, {"key": str(host.folder / "tls.p12"), "passphrase": PASSPHRASE})
    assert result["error_class"] == "SigningCertificateRefused"


def test_old_certificates_of_other_keys_are_not_parsed(
    scene: story.Scene, host: story.Machine, monkeypatch: pytest.MonkeyPatch
) -> None:
    (host.folder / f"mail.pem{OLD}").write_bytes((scene.agents[0].folder / "signing.pem").read_bytes() * 2)
    monkeypatch.delattr(certificate_reading, "read_tolerantly")
    assert archive(scene, host)["results"][0]["state"] == "archived"


@pytest.mark.parametrize("form", ["rsa-2048", "ec-p256", "compressed"])
def test_the_name_of_an_old_certificate_hides_no_evidence(scene: story.Scene, form: str) -> None:
    host = scene.machine("mail1")
    if form == "rsa-2048":
        scene.generate(host, usage="key_transport", algorithm=form)
    else:
        scene.generate(host)
    key = host.folder / "mail.key"
    if form == "compressed":
        key = scene.folder / "compressed.key"
        host_side.openssl("ec", "-in", host.folder / "mail.key", "-conv_form", "compressed", "-out", key)

    unrelated = (scene.agents[0].folder / "signing.pem").read_bytes()
    (host.folder / f"mail.pem{OLD}").write_bytes(unrelated + certify_for_signing(key))
    assert archive(scene, host)["error_class"] == "SigningCertificateRefused"


def test_a_truncated_old_certificate_is_still_refused(scene: story.Scene, host: story.Machine) -> None:
    lines = (scene.agents[0].folder / "signing.pem").read_bytes().splitlines(keepends=True)
    (host.folder / f"mail.pem{OLD}").write_bytes(b"".join([*lines[:3], lines[-1]]))
    assert archive(scene, host)["error_class"] == "EvidenceNotReadable"


@pytest.mark.parametrize("option", ["key", "certificate"])
def test_a_copy_of_a_declared_signing_key_is_refused(scene: story.Scene, host: story.Machine, option: str) -> None:
    directory = scene.folder / "tls"
    directory.mkdir()
    (directory / "www.pem").write_bytes(certify_for_signing(host.folder / "mail.key"))
    declared = {"key": str(scene.folder / "missing/www.key"), "usage": "authentication", option: f"{directory}/www"}

    assert archive(scene, host, declared)["error_class"] == "SigningCertificateRefused"


def test_each_directory_of_signing_keys_is_listed_once() -> None:
    declared = [{"key": f"/etc/tls/{number}.key", "usage": "authentication"} for number in range(3)]
    declared.append({"key": "/etc/mail/mail.key", "usage": "key_transport"})

    assert key_locations(declared) == [{"key": "/etc/tls/0.key"}]
