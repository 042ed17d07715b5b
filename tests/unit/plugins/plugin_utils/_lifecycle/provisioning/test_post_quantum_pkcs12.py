# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""ML-KEM and ML-DSA keys in PKCS#12 files, which cryptography cannot read or write; OpenSSL 3.6 is the other side."""

from __future__ import annotations

import dataclasses
import sys
from pathlib import Path

import pytest
from key_files import old_archive
from key_files.post_quantum_files import (
    CertifiedKey,
    compute_key_id,
    create_ca,
    create_certified_key,
    create_layered_scene,
    openssl,
)
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyUnreadable,
    OptionError,
    PostQuantumLayerRefused,
    SigningOnlyTypeRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import export_profiles, pkcs12_keys

PASSWORD = "a password of tests"
PASSIN = ("-passin", f"pass:{PASSWORD}")


@pytest.fixture(name="enrolled", scope="module")
def _enrolled(tmp_path_factory: pytest.TempPathFactory) -> story.Scene:
    return create_layered_scene(tmp_path_factory.mktemp("agents"))


@pytest.fixture(name="ca")
def _ca(tmp_path: Path) -> CertifiedKey:
    return create_ca(tmp_path / "ca")


@pytest.fixture(name="host")
def _host(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> story.Machine:
    """Return a host on which key derivations are cheap."""
    for name, iterations in (("modern", 300), ("windows", 200), ("legacy", 100)):
        profile = dataclasses.replace(export_profiles.PROFILES[name], iterations=iterations)
        monkeypatch.setitem(export_profiles.PROFILES, name, profile)
    return scene.machine("office")


@pytest.fixture(name="mail")
def _mail(ca: CertifiedKey, host: story.Machine) -> CertifiedKey:
    return create_certified_key(ca, host.folder / "mail.key", "ML-KEM-768")


def build_export(dest: Path, *keys: CertifiedKey, **options: object) -> dict:
    items = [{"key": str(key.key), "certificate": str(key.certificate), "usage": "key_transport"} for key in keys]
    return {"dest": str(dest), "password": PASSWORD, "keys": items, **options}


def assert_decrypts(path: Path, recipient: CertifiedKey) -> None:
    message = recipient.encrypt(b"content")
    assert openssl("cms", "-decrypt", "-inform", "DER", "-inkey", path, *PASSIN, stdin=message) == b"content"


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"mac": "pbmac1"},
        {"profile": "windows"},
        {"profile": "legacy"},
        {"format": "pkcs8"},
        {"format": "pkcs8", "profile": "legacy"},
    ],
    ids=str,
)
def test_openssl_decrypts_with_an_export(
    host: story.Machine, mail: CertifiedKey, tmp_path: Path, options: dict
) -> None:
    exports = [build_export(tmp_path / "exported", mail, **options)]
    result = host.run("key_export", vault=None, exports=exports)
    assert result["changed"]
    assert ("may be unable to import" in str(result["warnings"])) == ("profile" in options)
    assert_decrypts(tmp_path / "exported", mail)
    assert not host.run("key_export", vault=None, exports=exports)["changed"]


def test_one_file_holds_all_generations(
    host: story.Machine, ca: CertifiedKey, mail: CertifiedKey, tmp_path: Path
) -> None:
    old = create_certified_key(ca, host.folder / "old.key", "RSA")
    new = create_certified_key(ca, host.folder / "new.key", "ML-KEM-1024")
    path = tmp_path / "all.p12"
    export = build_export(path, old, mail, new)
    export["keys"][0]["chain"] = [str(ca.certificate)]
    host.run("key_export", vault=None, exports=[export])

    text = openssl("pkcs12", "-in", path, *PASSIN, "-noenc")
    bags = [bag for bag in text.split(b"Bag Attributes") if b"PRIVATE KEY" in bag]
    assert {compute_key_id(bag) for bag in bags} == {old.key_id, mail.key_id, new.key_id}
    assert text.count(b"BEGIN CERTIFICATE") == 4

    (tmp_path / "a.p7m").write_bytes(new.encrypt(b"content"))
    source = {"src": str(tmp_path / "a.p7m"), "dest": str(tmp_path / "a")}
    host.run("data_recovery", vault=None, keys=[{"key": f"{path}#new", "passphrase": PASSWORD}], sources=[source])
    assert (tmp_path / "a").read_bytes() == b"content"


def test_a_password_without_the_layer_is_refused(
    scene: story.Scene, host: story.Machine, mail: CertifiedKey, tmp_path: Path
) -> None:
    scene.archive(host)
    certificates = scene.agents[0].option()
    password_to = {"certificate": certificates["encryption_certificate"], "vault": True}
    export = build_export(tmp_path / "a.p12", mail, password=None, password_to=password_to)
    with pytest.raises(PostQuantumLayerRefused, match="only with RSA or ECDH"):
        host.run("key_export", key_owner=host.name, exports=[export])
    assert not (tmp_path / "a.p12").exists()

    password_to["post_quantum_certificate"] = certificates["post_quantum_certificate"]
    export = build_export(tmp_path / "a.p12", mail, password=None, password_to=password_to)
    assert host.run("key_export", key_owner=host.name, exports=[export])["changed"]


def test_an_ml_dsa_key_is_not_exported(host: story.Machine, ca: CertifiedKey, tmp_path: Path) -> None:
    mislabelled = create_certified_key(ca, host.folder / "signing.key", "ML-DSA-44")
    with pytest.raises(SigningOnlyTypeRefused):
        host.run("key_export", vault=None, exports=[build_export(tmp_path / "a.p12", mislabelled)])


@pytest.mark.parametrize("option", ["encrypt_to", "password_to"])
def test_an_ml_kem_certificate_is_refused_for_transport(
    host: story.Machine, mail: CertifiedKey, tmp_path: Path, option: str
) -> None:
    export = build_export(tmp_path / "a.p12", mail)
    export[option] = {"certificate": mail.certificate.read_text()}
    if option == "password_to":
        del export["password"]
        export[option]["dest"] = str(tmp_path / "password.p7m")
    with pytest.raises(OptionError, match=f"{option}.certificate: a recipient's key must be RSA"):
        host.run("key_export", vault=None, exports=[export])


def test_files_from_openssl_are_imported(
    scene: story.Scene, host: story.Machine, ca: CertifiedKey, tmp_path: Path
) -> None:
    archive = old_archive.Archive(host.folder / "old")
    archive.directory.mkdir()
    schemes = [*old_archive.SCHEMES.values(), ("-pbmac1_pbkdf2",), ("-provparam", "ml-kem.output_formats=seed-only")]
    files = [("ML-KEM-768", scheme) for scheme in schemes]
    files += [("ML-KEM-1024", ()), ("ML-DSA-65", ())]
    keys = []
    for number, (algorithm, scheme) in enumerate(files):
        key = create_certified_key(ca, tmp_path / f"{number}.key", algorithm)
        key.write_pkcs12(archive.directory / f"{number}.p12", PASSWORD, *scheme)
        archive.rows.append([f"{number}.p12", "anna", PASSWORD])
        keys.append(key)

    report = host.folder / "report.csv"
    options = {"path": str(archive.directory), "list": str(archive.write_list()), "report": str(report)}
    host.run("key_import", recovery_groups=scene.groups(), **options)
    *archived, signing = old_archive.read_report(report)
    assert [(row["state"], row["key_id"]) for row in archived] == [("archived", key.key_id) for key in keys[:-1]]
    assert (signing["state"], signing["error_class"]) == ("signing", "SigningOnlyTypeRefused")
    assert not host.run("key_import", recovery_groups=scene.groups(), **options)["changed"]

    request_id = scene.ask(host, [keys[0].key_id], owner="anna")
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "anna")
    combined = host.folder / "combined.pem"
    scene.recover(host, request_id, keys[0].key_id, combined.name, item={"certificate": str(combined)})
    assert_decrypts(combined, keys[0])
    assert openssl("x509", "-in", combined) == keys[0].certificate.read_bytes()


def test_an_import_needs_the_layer(scene: story.Scene, host: story.Machine, mail: CertifiedKey) -> None:
    archive = old_archive.Archive(host.folder / "old")
    archive.directory.mkdir()
    mail.write_pkcs12(archive.directory / "mail.p12", PASSWORD)
    archive.rows.append(["mail.p12", "anna", PASSWORD])
    report = host.folder / "report.csv"
    options = {"path": str(archive.directory), "list": str(archive.write_list()), "report": str(report)}
    unlayered = scene.groups()
    for agent in unlayered[0]["agents"]:
        del agent["post_quantum_certificate"]

    result = host.run("key_import", recovery_groups=unlayered, **options)
    (row,) = old_archive.read_report(report)
    assert result["error_class"] == "ImportIncomplete"
    assert (row["state"], row["error_class"]) == ("failed", "PostQuantumLayerRefused")

    host.run("key_import", recovery_groups=scene.groups(), **options)
    (row,) = old_archive.read_report(report)
    assert (row["state"], row["key_id"]) == ("archived", mail.key_id)


def test_a_key_without_its_seed_is_named(mail: CertifiedKey, tmp_path: Path) -> None:
    mail.write_pkcs12(tmp_path / "a.p12", PASSWORD, "-provparam", "ml-kem.output_formats=priv-only")
    with pytest.raises(KeyUnreadable, match="without a seed"):
        pkcs12_keys.read((tmp_path / "a.p12").read_bytes(), PASSWORD)


def test_rc2_without_pycryptodome_has_a_remedy(
    mail: CertifiedKey, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Only here is a file given to cryptography's PKCS#12 reader."""
    mail.write_pkcs12(tmp_path / "a.p12", PASSWORD, "-legacy")
    monkeypatch.setitem(sys.modules, "Cryptodome.Cipher", None)
    with pytest.raises(KeyUnreadable, match="re-export it with one password and AES"):
        pkcs12_keys.read((tmp_path / "a.p12").read_bytes(), PASSWORD)
