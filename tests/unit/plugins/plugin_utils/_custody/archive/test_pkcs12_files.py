# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An archive that somebody kept by hand, a folder of PKCS#12 files, moves into the vault in one task."""

from __future__ import annotations

import functools
import subprocess
import sys
from pathlib import Path

import pytest
from plays import host_side, story

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    EvidenceNotReadable,
    KeyNotFound,
    KeyUnreadable,
    OptionError,
    SigningCertificateRefused,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.pkcs12 import (
    export_profiles,
    pkcs12_mac,
    pkcs12_write,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file, pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pkcs12_kdf
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._lifecycle.operations import archiving
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

FILES = 10

#: What programs write, or wrote.
SCHEMES = {
    "openssl 3": (),
    "openssl 1, Windows 7, Java 8": ("-legacy", "-certpbe", "PBE-SHA1-RC2-40", "-keypbe", "PBE-SHA1-3DES"),
    "Windows 10": ("-certpbe", "AES-256-CBC", "-keypbe", "AES-256-CBC", "-macalg", "sha256", "-iter", "2000"),
    "no MAC": ("-nomac",),
    "certificates in clear": ("-certpbe", "NONE"),
}


def pkcs12(
    path: Path, passphrase: str, *options: str, usage: str = "keyAgreement", name: str = "", kind: str = "EC:P-256"
) -> str:
    """A PKCS#12 file with a new key, as openssl makes it; returns the key ID."""
    key, certificate = path.parent / "new.key", path.parent / "new.pem"
    story.create_key_and_certificate(key, certificate, path.stem, kind, usage)
    key_id = story.canonical.hash_bytes(host_side.openssl("pkey", "-in", key, "-pubout", "-outform", "DER"))
    alias = ["-name", name] if name else []
    inputs = ("-inkey", key, "-in", certificate, "-passout", f"pass:{passphrase}", "-out", path)
    host_side.openssl("pkcs12", "-export", *inputs, *options, *alias)
    key.unlink(), certificate.unlink()
    return key_id


def archive(scene: story.Scene, host: story.Machine, items: list[dict], **options: object) -> dict:
    items = [{"usage": "key_agreement", **item} for item in items]
    return host.run("key_archive", keys=items, key_owner="anna", recovery_groups=scene.groups(), **options)


def test_a_folder_of_files_moves_into_the_vault(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    host = scene.machine("office")
    names = list(SCHEMES)
    items, key_ids = [], []
    for number in range(FILES):
        path, passphrase = host.folder / f"{number}.p12", f"pässword {number}"
        key_ids.append(pkcs12(path, passphrase, *SCHEMES[names[number % len(names)]]))
        items.append({"key": str(path), "passphrase": passphrase})
    before = {path: path.read_bytes() for path in host.folder.glob("*.p12")}
    monkeypatch.setattr(archiving, "CHUNK", min(archiving.CHUNK, FILES // 2))  # more than one call seals

    result = archive(scene, host, items)
    assert [(row["state"], row["key_id"]) for row in result["results"]] == [("archived", key_id) for key_id in key_ids]
    assert not archive(scene, host, items)["changed"]
    assert before == {path: path.read_bytes() for path in host.folder.glob("*.p12")}

    # The copies go, and nothing is lost: they were no places where a service looks for its key.
    for path in before:
        path.unlink()
    with open_vault({"path": str(scene.vault_path)}, True) as vault:
        assert location_notes.find_expected(vault, "office") == {} and location_notes.derive_from_records(vault) == {}
    wanted = key_ids[FILES // 2]
    request_id = scene.ask(host, [wanted], owner="anna")
    for agent in scene.agents[:2]:
        agent.approve(scene.vault_path, request_id, "anna")
    with pytest.raises(OptionError, match="PEM"):
        scene.recover(host, request_id, wanted, f"{FILES // 2}.p12")
    assert scene.recover(host, request_id, wanted, "back.key")["changed"]
    public_key = host_side.openssl("pkey", "-in", host.folder / "back.key", "-pubout", "-outform", "DER")
    assert story.canonical.hash_bytes(public_key) == wanted


@pytest.mark.parametrize("scheme", SCHEMES)
def test_a_certificate_inside_that_lets_the_key_sign_refuses_it(scene: story.Scene, scheme: str) -> None:
    host = scene.machine("office")
    path = host.folder / "a.pfx"
    pkcs12(path, "secret", *SCHEMES[scheme], usage="keyAgreement,digitalSignature")
    result = archive(scene, host, [{"key": str(path), "passphrase": "secret"}])
    assert [row["refusal"]["class"] for row in result["results"]] == [SigningCertificateRefused.__name__]


def test_a_certificate_in_one_file_counts_for_the_key_in_another(scene: story.Scene) -> None:
    host = scene.machine("office")
    scene.generate(host)
    key, other = host.folder / "mail.key", host.folder / "other.p12"
    pkcs12(other, "secret")
    signing = host.folder / "signing.pem"
    host_side.openssl(
        *("req", "-x509", "-new", "-key", key, "-subj", "/CN=a", "-out", signing),
        *("-addext", "keyUsage=critical,digitalSignature"),
    )
    whole = ("pkcs12", "-export", "-nokeys", "-in", signing, "-passout", "pass:secret", "-out", host.folder / "c.p12")
    host_side.openssl(*whole)
    signing.unlink()
    items = [{"key": str(key)}, {"key": str(other), "passphrase": "secret"}]
    refused = [row["refusal"]["class"] for row in archive(scene, host, items)["results"] if row["refusal"]]
    assert set(refused) == {EvidenceNotReadable.__name__}, "nobody gave the passphrase of c.p12"


def several(path: Path, names: list[str]) -> list[str]:
    """One file with several keys, which key_export writes and openssl does not; returns the key IDs."""
    entries = []
    for name in names:
        key, certificate = path.parent / "new.key", path.parent / "new.pem"
        story.create_key_and_certificate(key, certificate, "anna", "EC:P-256", "keyAgreement")
        (der,) = pem.read_contents(certificate.read_bytes(), pem.CERTIFICATE)
        entries.append(pkcs12_write.Entry(file.load(key.read_bytes()), der, name))
        key.unlink(), certificate.unlink()
    profile = export_profiles.PROFILES["windows"]
    path.write_bytes(pkcs12_write.write(entries, [], "secret", profile, pkcs12_mac.Mac("hmac", "sha256", 2000)))
    return [entry.key.facts.key_id for entry in entries]


def test_several_keys_in_one_file_are_told_apart(scene: story.Scene) -> None:
    host = scene.machine("office")
    path = host.folder / "all.p12"
    key_ids = several(path, ["Anna 2019", "same", "same"])
    with pytest.raises(KeyUnreadable) as caught:
        archive(scene, host, [{"key": str(path), "passphrase": "secret"}])
    for name, key_id in zip(("Anna 2019", key_ids[1][:16], key_ids[2][:16]), key_ids):
        assert f"{path}#{name} (key {key_id[:16]}" in str(caught.value)
    with pytest.raises(KeyUnreadable, match="2 of them"):
        archive(scene, host, [{"key": f"{path}#same", "passphrase": "secret"}])
    items = [{"key": f"{path}#{name}", "passphrase": "secret"} for name in ("anna 2019", key_ids[1][:8], key_ids[2])]
    result = archive(scene, host, items)
    assert [(row["state"], row["key_id"]) for row in result["results"]] == [("archived", key_id) for key_id in key_ids]


def test_several_keys_under_another_name_get_no_selector_that_would_fail(scene: story.Scene) -> None:
    host = scene.machine("office")
    path = host.folder / "all.jks"
    several(path, ["a", "b"])
    with pytest.raises(KeyUnreadable, match=r"end its name in \.p12"):
        archive(scene, host, [{"key": str(path), "passphrase": "secret"}])


def test_a_key_with_a_password_of_its_own_is_named(scene: story.Scene, monkeypatch: pytest.MonkeyPatch) -> None:
    """Java's API writes such files."""
    host = scene.machine("office")
    path = host.folder / "a.p12"
    encrypt = pkcs12_write.encrypt
    monkeypatch.setattr(pkcs12_write, "encrypt", lambda content, _password, profile: encrypt(content, "other", profile))
    several(path, ["a"])
    with pytest.raises(KeyUnreadable, match="a part has another password"):
        archive(scene, host, [{"key": str(path), "passphrase": "secret"}])


def test_a_key_may_be_in_two_files(scene: story.Scene) -> None:
    """A renewed certificate comes in a file of its own, with the same key."""
    host = scene.machine("office")
    files = [host.folder / f"{year}.p12" for year in (2019, 2021)]
    key_id = pkcs12(files[0], "secret")
    key = host.folder / "a.key"
    key.write_bytes(host_side.openssl("pkcs12", "-in", files[0], "-passin", "pass:secret", "-nocerts", "-nodes"))
    renew = ("req", "-x509", "-new", "-key", key, "-subj", "/CN=a", "-out", host.folder / "a.pem", "-addext")
    for usage, state in (("keyAgreement", "archived"), ("digitalSignature", "refused")):
        host_side.openssl(*renew, f"keyUsage=critical,{usage}")
        inputs = ("-inkey", key, "-in", host.folder / "a.pem", "-passout", "pass:other", "-out", files[1])
        host_side.openssl("pkcs12", "-export", *inputs)
        (host.folder / "a.pem").unlink()
        items = [{"key": str(path), "passphrase": passphrase} for path, passphrase in zip(files, ("secret", "other"))]
        result = archive(scene, host, items)
        assert [(row["key_id"], row["state"]) for row in result["results"]] == [(key_id, state)] * 2
        if state == "archived":
            assert [row["record"] for row in result["results"]] == [1, 1]
            assert not archive(scene, host, items)["changed"]
    with pytest.raises(OptionError, match="same key"):
        archive(scene, host, [*items, {"key": str(key)}])


def test_what_may_hide_a_certificate_beside_one_copy_counts_for_both(scene: story.Scene) -> None:
    here, other = (scene.machine(name) for name in ("here", "there"))
    pkcs12(here.folder / "a.p12", "secret")
    (other.folder / "a.p12").write_bytes((here.folder / "a.p12").read_bytes())
    pkcs12(other.folder / "closed.p12", "nobody knows")
    items = [{"key": str(host.folder / "a.p12"), "passphrase": "secret"} for host in (here, other)]
    for order in (items, items[::-1]):
        refused = [row["refusal"]["class"] for row in archive(scene, here, order)["results"]]
        assert refused == [EvidenceNotReadable.__name__] * 2


def test_mail_is_decrypted_with_a_key_on_a_brainpool_curve_in_a_file(scene: story.Scene) -> None:
    host = scene.machine("office")
    path, certificate = host.folder / "a.p12", host.folder / "a.pem"
    key_id = pkcs12(path, "secret", kind="EC:brainpoolP256r1")
    certificate.write_bytes(host_side.openssl("pkcs12", "-in", path, "-passin", "pass:secret", "-nokeys"))
    mail = host_side.openssl("cms", "-encrypt", "-aes256", "-outform", "DER", certificate, stdin=b"Hallo\n")
    (host.folder / "a.p7m").write_bytes(mail)
    certificate.unlink()
    item = {"key": f"{path}#{key_id[:8]}", "passphrase": "secret"}
    assert archive(scene, host, [item])["changed"]
    host.run(
        "data_recovery",
        keys=[item],
        sources=[{"src": str(host.folder / "a.p7m"), "dest": str(host.folder / "a.txt")}],
    )
    assert (host.folder / "a.txt").read_bytes().replace(b"\r", b"") == b"Hallo\n"


def test_all_files_that_do_not_open_are_named_at_once(scene: story.Scene) -> None:
    host = scene.machine("office")
    for name in "abc":
        pkcs12(host.folder / f"{name}.p12", name)
    items = [{"key": str(host.folder / f"{name}.p12"), "passphrase": "a"} for name in "abc"]
    with pytest.raises(WrongPassphrase, match=r"2 of 3 .*b\.p12.*c\.p12"):
        archive(scene, host, items)
    assert not archive(scene, host, items[:1], on_refusal="skip")["changed"], "b.p12 may hide a certificate"


def test_a_key_under_rc2_keeps_its_type_and_its_mark(scene: story.Scene) -> None:
    host = scene.machine("office")
    item = {"key": str(host.folder / "a.p12"), "passphrase": "secret"}
    pkcs12(host.folder / "a.p12", "secret", "-legacy", "-keypbe", "PBE-SHA1-RC2-40", "-keysig")
    assert archive(scene, host, [item])["error_class"] == "SigningUsageRefused"
    pkcs12(host.folder / "a.p12", "secret", "-legacy", "-keypbe", "PBE-SHA1-RC2-40")
    assert archive(scene, host, [item])["changed"]


@pytest.mark.parametrize("name", ["a.p12", "a.key"])
def test_without_cryptodome_a_key_under_rc4_only_decrypts(
    scene: story.Scene, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Then cryptography decrypts it, and an RSASSA-PSS key looks like any other. That matters only to the archive."""
    host = scene.machine("office")
    path, certificate = host.folder / "a.p12", host.folder / "a.pem"
    pkcs12(path, "secret", "-legacy", "-keypbe", "PBE-SHA1-RC4-128", usage="keyEncipherment", kind="RSA:2048")
    certificate.write_bytes(host_side.openssl("pkcs12", "-legacy", "-in", path, "-passin", "pass:secret", "-nodes"))
    old = ("-v1", "PBE-SHA1-RC4-128", "-provider", "legacy", "-provider", "default", "-passout", "pass:secret")
    host_side.openssl("pkcs8", "-topk8", *old, "-in", certificate, "-out", host.folder / "a.key")
    mail = host_side.openssl("cms", "-encrypt", "-aes256", "-outform", "DER", certificate, stdin=b"Hello")
    (host.folder / "a.p7m").write_bytes(mail)
    for module in ("Cryptodome.Cipher", "Cryptodome.IO"):
        monkeypatch.setitem(sys.modules, module, None)
    item = {"key": str(host.folder / name), "passphrase": "secret"}
    with pytest.raises(KeyUnreadable):
        archive(scene, host, [item])
    source = {"src": str(host.folder / "a.p7m"), "dest": str(host.folder / "a.txt")}
    host.run("data_recovery", keys=[item], sources=[source])
    assert (host.folder / "a.txt").read_bytes() == b"Hello"


@pytest.fixture
def _derive_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Compute each result of the KDF once: certtool asks for 600,000 iterations, and each step reads the file."""
    monkeypatch.setattr(pkcs12_kdf, "hash_repeatedly", functools.cache(pkcs12_kdf.hash_repeatedly))


@pytest.mark.full(except_first=1)
@pytest.mark.usefixtures("_derive_once")
@pytest.mark.parametrize("cipher", ["3des-pkcs12", "rc2-40", "arcfour"])
def test_no_password_as_windows_writes_it(scene: story.Scene, cipher: str) -> None:
    """Its keys are derived from no bytes, and not from the terminator of an empty text."""
    host = scene.machine("office")
    key, certificate, path = (host.folder / name for name in ("a.key", "a.pem", "a.pfx"))
    story.create_key_and_certificate(key, certificate, "a", "EC:P-256", "keyAgreement")
    inputs = ("--load-privkey", key, "--load-certificate", certificate, "--p12-name", "a", "--outfile", path)
    command = ["certtool", "--to-p12", "--outder", "--null-password", "--pkcs-cipher", cipher, *inputs]
    subprocess.run(command, check=True, capture_output=True, stdin=subprocess.DEVNULL)
    assert archive(scene, host, [{"key": str(path)}])["changed"]


def test_a_password_as_openssl_1_0_encoded_it(scene: story.Scene) -> None:
    """It took each byte for a character. Today's openssl still reads such files."""
    host = scene.machine("office")
    path = host.folder / "a.p12"
    pkcs12(path, "pässwort€".encode().decode("latin-1"), *SCHEMES["openssl 1, Windows 7, Java 8"])
    host_side.openssl("pkcs12", "-legacy", "-in", path, "-passin", "pass:pässwort€", "-noout")
    assert archive(scene, host, [{"key": str(path), "passphrase": "pässwort€"}])["changed"]
    with pytest.raises(WrongPassphrase):
        archive(scene, host, [{"key": str(path), "passphrase": "pösswort€"}])


def test_the_key_stores_of_nss_and_gnupg_are_named_with_their_export_command(scene: story.Scene) -> None:
    host = scene.machine("office")
    subprocess.run(["certutil", "-N", "-d", f"sql:{host.folder}", "--empty-password"], check=True)
    key = host.folder / "a.key"
    for content in (b"(21:protected-private-key(3:rsa(1:n", b"Created: 20150101T000000\nKey: (private-key (rsa (n #00"):
        key.write_bytes(content)
        with pytest.raises(KeyUnreadable, match="--export-secret-key-p12"):
            archive(scene, host, [{"key": str(key)}])
    with pytest.raises(KeyUnreadable, match="pk12util -o"):
        archive(scene, host, [{"key": str(host.folder / "key4.db")}])


@pytest.mark.parametrize("passphrase", [None, "wrong"])
def test_passphrases(scene: story.Scene, passphrase: str | None) -> None:
    host = scene.machine("office")
    pkcs12(host.folder / "a.p12", "secret")
    with pytest.raises(WrongPassphrase, match=r"a\.p12"):
        archive(scene, host, [{"key": str(host.folder / "a.p12"), "passphrase": passphrase}])
    pkcs12(host.folder / "a.p12", "")
    assert archive(scene, host, [{"key": str(host.folder / "a.p12")}])["changed"]
    with pytest.raises(KeyNotFound, match="remove it from keys"):
        archive(scene, host, [{"key": str(host.folder / "none.p12")}])
