# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys that other programs generated, in the files that services read (docs/reference/services.md)."""

from __future__ import annotations

import json
import os
import shutil
import stat
from functools import partial
from pathlib import Path

import pytest
from faults.killing import die_after, fork
from faults.outside import inspect_vault, key_id
from issuers.authorities import RSA, authority, signed_by_openssl
from plays import story
from plays.host_side import openssl
from plays.local_play import Controller, parse_changed_counts
from rotation.estate import PASSWORD, TLS, Estate, keytool
from rotation.renewing import Roles
from rotation.rotating import EFFECTS

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    KeyExists,
    KeyUnreadable,
    OptionError,
    VaultUnavailable,
    WrongPassphrase,
)


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("services"))


@pytest.fixture(name="estate")
def _estate(scene, tmp_path):
    host = story.Machine("web1", tmp_path / "web1", tmp_path / "vault" / "vault.db")
    host.folder.mkdir(mode=0o700)
    return Estate(scene, host, authority(tmp_path / "ca"))


def read_files(item):
    return [Path(item[name]).read_bytes() for name in ("key", "certificate")]


def is_pair(path, *password):
    return openssl("x509", "-in", path, "-noout", "-pubkey") == openssl("pkey", "-in", path, "-pubout", *password)


def combine(estate, item, more=b""):
    """One file, as haproxy reads it, alone in its directory."""
    path = estate.host.folder / "certs" / "site.pem"
    path.parent.mkdir()
    path.write_bytes(b"".join(read_files(item)) + more)
    path.chmod(0o640)
    for name in ("key", "certificate"):
        os.remove(item[name])
    return {**item, "key": str(path), "certificate": str(path), "rotation_dir": str(estate.host.folder / "old")}


@pytest.mark.parametrize(
    ("extensions", "usage", "agrees"),
    [
        (TLS, "authentication", True),
        (("keyUsage=digitalSignature,keyAgreement", "extendedKeyUsage=clientAuth"), "authentication", True),
        (("basicConstraints=CA:FALSE",), "authentication", True),
        (("keyUsage=keyEncipherment", "extendedKeyUsage=emailProtection"), "key_transport", True),
        (("basicConstraints=CA:TRUE", "keyUsage=digitalSignature,keyCertSign"), "certificate_signing", True),
        (TLS, "key_transport", False),
        (TLS, "signature", False),
        ((TLS[0],), "authentication", False),
        ((TLS[0], "extendedKeyUsage=serverAuth,emailProtection"), "authentication", False),
        (("extendedKeyUsage=emailProtection",), "authentication", False),
        (("basicConstraints=CA:FALSE",), "key_transport", False),
    ],
)
def test_an_existing_key_is_taken_if_its_certificate_agrees(estate, extensions, usage, agrees):
    item = {**estate.plant("www", *extensions, kind=RSA), "usage": usage}
    Path(item["key"]).write_bytes(openssl("rsa", "-in", item["key"], "-traditional"))
    before = read_files(item)
    if agrees:
        assert not estate.provision(item)["changed"]
    else:
        with pytest.raises(KeyExists):
            estate.provision(item)
    assert read_files(item) == before
    archived = any(path.startswith("records/") for path in inspect_vault(estate.host.vault_path).objects)
    assert archived == (agrees and usage == "key_transport")


def test_a_certificate_in_another_directory_is_evidence_for_the_archive(estate):
    item = {**estate.plant("mail", "keyUsage=keyAgreement"), "usage": "key_agreement"}
    item["certificate"] = shutil.move(item["certificate"], str(estate.host.folder.parent))
    estate.archive([item])
    record = json.loads(inspect_vault(estate.host.vault_path).objects[f"records/{key_id(Path(item['key']))}/1"])
    assert len(record["certificates"]) == 1


def test_another_tools_certificate_stays_with_a_warning(estate):
    item = estate.plant("www", *TLS, "subjectAltName=DNS:www.example.com,DNS:shop.example.com")
    before = read_files(item)
    item["request"]["subject_alt_name"] = ["DNS:www.example.com", "DNS:new.example.com"]
    (warning,) = estate.provision(item)["warnings"]
    assert "DNS:new.example.com" in warning and read_files(item) == before
    item["request"]["subject_alt_name"] = ["DNS:www.example.com", "DNS:shop.example.com"]
    assert estate.provision(item)["warnings"] == []


def test_a_mistyped_key_or_a_reversed_chain_replaces_no_certificate(estate):
    item = estate.plant("www", *TLS)
    leaf = read_files(item)[1]
    for _known in (False, True):
        with pytest.raises(KeyExists):
            estate.provision({**item, "key": f"{estate.host.folder}/ww.key"})
        estate.provision(item)
    Path(item["certificate"]).write_bytes(estate.authority.certificate.read_bytes() + leaf)
    with pytest.raises(OptionError):
        estate.provision(item)
    Path(item["certificate"]).write_bytes(leaf)
    os.remove(item["key"])
    assert estate.provision(item)["changed"], "the vault knows that this item's key had it"


def test_check_mode_predicts_which_certificates_change(estate):
    adopted, own = estate.plant("www", *TLS), estate.item("own")
    estate.provision(own)
    own["request"]["subject"] = "CN=another"
    keys = estate.list_orders([adopted, own])
    rows = estate.host.run("key_certificate", check_mode=True, keys=keys, presume_requests=True)["results"]
    assert [row["changed"] for row in rows] == [False, True]


def test_a_rotation_keeps_der(estate):
    item = estate.plant("www", *TLS, "subjectAltName=DNS:shop.example.com")
    item["request"]["extended_key_usage"] = ["serverAuth"]
    for name, command in (("key", "pkey"), ("certificate", "x509")):
        Path(item[name]).write_bytes(openssl(command, "-in", item[name], "-outform", "DER"))
    estate.provision(item)
    estate.prepare(item, key_ids=[estate.plan(item)[0]["key_id"]])
    assert estate.host.run("key_rotation", keys=key_options([item], "key_rotation"))["changed"]
    assert not any(b"-----" in content for content in read_files(item))
    public = openssl("pkey", "-inform", "DER", "-in", item["key"], "-pubout")
    assert public == openssl("x509", "-inform", "DER", "-in", item["certificate"], "-noout", "-pubkey")


def test_our_certificate_follows_the_inventory_and_the_old_one_is_kept(estate):
    item = estate.item("www")
    estate.provision(item)
    for change in ({"subject_alt_name": ["DNS:shop.example.com"]}, {"extended_key_usage": ["clientAuth"]}):
        old = read_files(item)[1]
        item["request"].update(change)
        (row,) = estate.provision(item)["results"]
        assert Path(row["replaced"]).read_bytes() == old != read_files(item)[1]
        assert not estate.provision(item)["changed"]


def test_a_certificate_of_an_earlier_release_follows_too(estate):
    item = estate.item("www")
    estate.provision(item)
    shutil.rmtree(estate.host.folder / "state" / "certificates")
    os.utime(item["certificate"], (1, 1))
    assert not estate.provision(item)["changed"]
    item["request"]["subject_alt_name"] = ["DNS:shop.example.com"]
    assert estate.provision(item)["changed"]


def test_another_issuer_is_reported_and_makes_the_key_due(estate, tmp_path):
    item = estate.item("www")
    estate.provision(item)
    estate.authority = type(estate.authority)(Path(shutil.copytree(estate.authority.folder, tmp_path / "checkout")))
    assert estate.provision(item)["warnings"] == [] and estate.plan(item)[0]["state"] == "current"
    estate.authority = authority(tmp_path / "new")
    result = estate.provision(item)
    assert len(result["warnings"]) == 1 and not result["changed"]
    assert [estate.plan({**item, "reuse_key": reuse})[0]["state"] for reuse in (False, True)] == ["due", "renew"]
    estate.prepare(item)
    estate.switch(item)
    assert estate.plan(item)[0]["state"] == "current"
    openssl("verify", "-CAfile", estate.authority.certificate, item["certificate"])


@pytest.mark.parametrize(("extensions", "stays"), [(TLS, False), (("basicConstraints=CA:FALSE",), True)])
def test_another_programs_old_key_goes_only_if_it_was_for_tls(estate, extensions, stays):
    item = estate.plant("www", *extensions, kind=RSA)
    estate.provision(item)
    assert len(estate.rotate(item)) == len(list(estate.host.folder.glob("www.key.*"))) == stays


def test_a_mail_certificate_beside_it_keeps_the_old_tls_key(estate):
    item = {**estate.plant("www", *TLS, kind=RSA), "rotation_dir": str(estate.host.folder / "old")}
    csr = openssl("req", "-new", "-key", item["key"], "-subj", "/CN=mail", "-addext", "keyUsage=keyEncipherment")
    (estate.host.folder / "mail.pem").write_text(signed_by_openssl(estate.authority, csr.decode()))
    estate.provision(item)
    assert len(estate.rotate(item)) == len(list(estate.host.folder.glob("old/web1_www.key.*"))) == 1


@pytest.mark.full
def test_a_killed_rotation_leaves_a_combined_file_whole_and_alone(estate):
    parameters = openssl("genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe2048")
    item = combine(estate, estate.plant("www", *TLS), parameters)
    item["request"]["extended_key_usage"] = ["serverAuth"]
    path = Path(item["key"])
    estate.provision(item)
    for number in range(1, 40):
        old = key_id(path)
        estate.prepare(item, key_ids=[old])
        status = os.waitpid(fork(partial(die_after, number, partial(estate.switch, item), EFFECTS)), 0)[1]
        assert is_pair(path) and os.listdir(path.parent) == [path.name]
        estate.prepare(item, key_ids=[old])
        assert estate.switch(item) == []
        assert is_pair(path) and key_id(path) != old and stat.S_IMODE(path.stat().st_mode) == 0o640
        assert path.read_bytes().startswith(b"-----BEGIN PRIVATE KEY") and path.read_bytes().endswith(parameters)
        assert {file.name.split(".")[2] for file in Path(item["rotation_dir"]).iterdir()} == {"crt"}
        if not os.WIFSIGNALED(status):
            break
    assert 6 < number < 39


def test_a_decryption_key_in_a_combined_file_is_rotated_retired_and_recovered(estate, scene):
    path = estate.host.folder / "mail.pem"
    item = estate.item("mail", key=str(path), usage="key_agreement", passphrase="a passphrase")
    estate.provision(item)
    estate.rotate(item)
    estate.archive([item])
    (old,) = (file for file in path.parent.glob("mail.pem.*") if b"PRIVATE" in file.read_bytes())
    estate.retire(item)
    assert not old.exists()
    (row,) = estate.plan(item)
    path.unlink()
    request_id = scene.ask(estate.host, [row["key_id"]])
    for agent in scene.agents[:2]:
        agent.approve(estate.host.vault_path, request_id, estate.host.name)
    back = {"certificate": str(path), "passphrase": "a passphrase"}
    scene.recover(estate.host, request_id, row["key_id"], path.name, item=back)
    assert is_pair(path, "-passin", "pass:a passphrase") and estate.plan(item)[0]["key_id"] == row["key_id"]


def test_a_key_file_does_not_lose_its_certificate(estate):
    item = {**combine(estate, estate.plant("www", *TLS)), "certificate": str(estate.host.folder / "other.pem")}
    item["regenerate"] = "never"
    estate.provision(item)
    with pytest.raises(OptionError):
        estate.rotate(item)
    assert is_pair(item["key"])


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("java", [[], ["-J-Dkeystore.pkcs12.macAlgorithm=HmacPBESHA1"]], ids=["aes", "sha1"])
def test_a_keystore_keeps_alias_and_trusted_certificates(estate, java):
    path = estate.host.folder / "tomcat.keystore"
    names = ("-alias", "tomcat", "-dname", "CN=www", "-ext", "EKU=serverAuth")
    keytool(*java, "-genkeypair", "-keyalg", "EC", *names, "-keystore", path)
    keytool(*java, "-importcert", "-alias", "clients", "-file", estate.authority.certificate, "-keystore", path)
    path.chmod(0o600)
    item = estate.item("www", key=str(path), certificate=str(path), passphrase=PASSWORD)
    before = path.read_bytes()
    estate.provision(item)
    assert path.read_bytes() == before
    assert estate.rotate(item) == []
    listed = keytool("-list", "-v", "-keystore", path)
    for text in ("2 entries", "Alias name: tomcat", "Alias name: clients", "trustedCertEntry", "chain length: 2"):
        assert text in listed
    keytool("-certreq", "-alias", "tomcat", "-keystore", path)
    assert [file.name.split(".")[2] for file in path.parent.glob(f"{path.name}.*")] == ["crt"]
    with pytest.raises(WrongPassphrase):
        estate.provision({**item, "passphrase": "another"})
    with pytest.raises(OptionError):
        estate.provision({**item, "usage": "key_agreement", "regenerate": "never"})
    keytool("-genseckey", "-alias", "secret", "-keyalg", "AES", "-keysize", "256", "-keystore", path)
    with pytest.raises(KeyUnreadable, match="secret keys"):
        estate.plan(item)


@pytest.mark.parametrize(("name", "kind"), [("app.p12", "PKCS12"), ("app.jks", "JKS")])
def test_a_new_keystore(estate, name, kind):
    path = str(estate.host.folder / name)
    item = estate.item("app", key=path, certificate=path)
    with pytest.raises(OptionError):
        estate.provision(item)
    assert [estate.provision({**item, "passphrase": PASSWORD})["changed"] for dummy in range(2)] == [True, False]
    assert "chain length: 2" in keytool("-list", "-v", "-alias", "app", "-keystore", path, "-storetype", kind)


@pytest.mark.parametrize(("name", "is_combined"), [("app.JKS", False), ("app.p12", False), ("app.jceks", True)])
def test_a_new_pem_file_under_a_keystores_name_is_refused(estate, name, is_combined):
    path = estate.host.folder / name
    item = {"key": str(path), "usage": "authentication", "algorithm": "ec-p256"}
    if is_combined:
        item["certificate"] = str(path)
    with pytest.raises(OptionError, match="would be PEM, which Java cannot open"):
        estate.host.run("private_key", keys=[item])
    assert not path.exists()


def test_a_decryption_key_is_not_created_in_a_keystore(estate):
    path = estate.host.folder / ".keystore"
    item = estate.item("app", key=str(path), certificate=str(path), passphrase=PASSWORD)
    with pytest.raises(OptionError, match="PEM file"):
        estate.provision({**item, "usage": "key_agreement"})
    assert not path.exists()


def test_a_pem_file_under_a_keystores_name_stays_pem(estate):
    path = estate.host.folder / "app.jks"
    os.rename(estate.plant("www", *TLS)["key"], path)
    item = estate.item("www", key=str(path), certificate=str(path), regenerate="never")
    estate.provision(item)
    estate.rotate(item)
    assert is_pair(path)


def export_keystore(estate, *options, password=PASSWORD):
    """Write a keystore with openssl, and return its item."""
    files = estate.plant("www", *TLS)
    path = estate.host.folder / "app.jks"
    sources = ("-inkey", files["key"], "-in", files["certificate"])
    openssl("pkcs12", "-export", *sources, "-passout", f"pass:{password}", "-out", path, *options)
    os.remove(files["key"])
    return estate.item("www", key=str(path), certificate=str(path), passphrase=password or None)


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        (("-nokeys",), "no private key"),
        (("-keypbe", "aria-256-cbc"), r"\(ARIA\), which is unsupported; convert it"),
        (("-macalg", "ripemd160"), "MAC algorithm 1.3.36.3.2.1"),
    ],
)
def test_what_is_unsupported_in_a_keystore_is_named(estate, options, cause):
    with pytest.raises(KeyUnreadable, match=cause):
        estate.provision(export_keystore(estate, *options))


def test_a_keystore_without_a_password_needs_one(estate):
    with pytest.raises(WrongPassphrase, match="empty password is unsupported; set one with keytool"):
        estate.provision(export_keystore(estate, password=""))


def test_a_password_that_java_refuses_stops_a_rotation_before_it_begins(estate):
    item = export_keystore(estate, password="mot de passe à moi")
    estate.provision(item)
    (row,) = estate.plan(item)
    (row,) = estate.plan(item, key_ids=[row["key_id"]])
    assert "ASCII" in row["problem"]


def test_a_password_that_java_refuses_orders_no_certificate(estate):
    item = export_keystore(estate, "-nocerts", password="mot de passe à moi")
    estate.host.run("private_key", keys=key_options([{**item, "regenerate": "never"}], "private_key"))
    estate.host.run("csr", keys=key_options([item], "csr"))
    with pytest.raises(OptionError, match="ASCII"):
        estate.host.run("key_certificate", check_mode=True, keys=estate.list_orders([item]))


def test_a_certificate_that_a_keystore_has_twice_does_not_outlive_its_key(estate):
    item = export_keystore(estate, "-certfile", estate.host.folder / "www.pem")
    estate.provision(item)
    estate.rotate(item)
    certificates = openssl("pkcs12", "-in", item["key"], "-nokeys", "-passin", f"pass:{PASSWORD}")
    assert certificates.count(b"BEGIN CERTIFICATE") == 2, "the new certificate and the CA's"


def test_a_jks_keystore_works_after_the_conversion_that_the_error_names(estate):
    path = estate.host.folder / "app.jks"
    names = ("-dname", "CN=www", "-ext", "EKU=serverAuth", "-keypass", PASSWORD)
    keytool("-genkeypair", "-keyalg", "EC", *names, "-keystore", path, "-storetype", "JKS")
    item = estate.item("www", key=str(path), certificate=str(path), passphrase=PASSWORD)
    with pytest.raises(KeyUnreadable, match="JKS or JCEKS") as caught:
        estate.provision(item)
    command = str(caught.value).partition("keytool ")[2].split()
    keytool(*(word.replace("FILE", str(path)) for word in command), "-srcstorepass", PASSWORD)
    os.rename(f"{path}.p12", path)
    estate.provision(item)


def test_rotation_dir_is_checked_before_anything_changes(estate, tmp_path):
    item = estate.item("www")
    estate.provision(item)
    for directory in ("old", str(tmp_path / "a" / "b"), "/proc"):
        with pytest.raises(OptionError):
            estate.plan({**item, "rotation_dir": directory})


def test_only_a_host_that_moves_in_can_be_rotated_before_its_vault_exists(estate):
    item = estate.plant("www", *TLS)
    estate.provision(item, estate.item("own"))
    assert estate.plan(item)[0]["state"] == "current"
    shutil.rmtree(estate.host.vault_path.parent)
    with pytest.raises(VaultUnavailable):
        estate.plan(item, estate.item("own"))
    assert estate.plan(item)[0]["state"] == "current"


def test_a_shared_decryption_key_is_not_split_unasked(estate, tmp_path):
    item = estate.item("mail", usage="key_agreement")
    estate.provision(item)
    other = Estate(estate.scene, story.Machine("web2", tmp_path / "web2", estate.host.vault_path), estate.authority)
    other.host.folder.mkdir(mode=0o700)
    copy = other.item("mail", usage="key_agreement")
    shutil.copy(item["key"], copy["key"])
    other.provision(copy)
    order = {"key_ids": [key_id(Path(item["key"]))]}
    assert estate.plan(item, **order)[0]["state"] == "shared", "although web2 is not in the inventory"
    estate.host.hosts = other.host.hosts = ["web1", "web2"]
    (row,) = estate.plan(item, **order)
    assert row["state"] == "shared" and "web2" in row["problem"]
    other.rotate({**copy, "split_shared": True})
    (row,) = estate.plan(item, **order)
    assert row["state"] == "shared" and "was shared with web2" in row["problem"]
    assert estate.plan({**item, "split_shared": True}, **order)[0]["state"] == "due"


def test_copies_follow_the_certificate(estate):
    copies = {name: estate.host.folder / f"{name}.crt" for name in ("leaf", "chain", "fullchain")}
    item = estate.item("www", **{name: str(path) for name, path in copies.items()})
    estate.provision(item)
    assert estate.serve(item, check_mode=True).changed and not copies["leaf"].exists()
    for change in (lambda: None, lambda: estate.rotate(item)):
        change()
        assert [estate.serve(item).changed for dummy in range(2)] == [True, False]
        leaf, chain, fullchain = (path.read_bytes() for path in copies.values())
        assert leaf + chain == fullchain == read_files(item)[1] and leaf.count(b"BEGIN") == 1
    Path(item["certificate"]).write_text(signed_by_openssl(estate.authority, Path(item["request"]["path"]).read_text()))
    estate.serve(item)
    assert copies["fullchain"].read_bytes() == read_files(item)[1] + chain, "a leaf alone keeps its chain"
    copies["leaf"].write_bytes(read_files(item)[0])
    assert estate.serve(item).results[0]["error"]["class"] == "FileError"


def test_a_key_is_pending_until_the_services_know(estate, reported):
    item = estate.plant("www", *TLS)
    assert not estate.serve(item).results[0]["pending"], "moving in restarts nothing"
    old, first = read_files(item)[1], key_id(Path(item["key"]))
    estate.plant("www", *TLS)
    new = read_files(item)[1]
    Path(item["certificate"]).write_bytes(old)
    reported.clear()
    assert not estate.serve(item).results[0]["pending"]
    assert len(reported) == 1
    Path(item["certificate"]).write_bytes(new)
    rows = [estate.serve(item).results[0] for dummy in range(2)]
    assert [(row["pending"], row["old_key_id"]) for row in rows] == [(True, first)] * 2
    Roles(estate.host, notify=lambda _switched: None).serve([item])
    assert not estate.serve(item).results[0]["pending"]


def test_a_new_directory_can_be_traversed_under_any_umask(estate):
    before = os.umask(0o077)
    try:
        estate.provision(estate.item("tls/www"))
    finally:
        os.umask(before)
    assert stat.S_IMODE((estate.host.folder / "tls").stat().st_mode) == 0o711


@pytest.mark.full
def test_playbooks_renew_with_the_same_key_and_tell_again_after_a_failure(estate, tmp_path):
    item, told = estate.item("www", reuse_key=True), tmp_path / "log" / "told"
    estate.provision(item)
    before, estate.authority = read_files(item), authority(tmp_path / "new")
    notify = tmp_path / "notify.yml"
    notify.write_text(json.dumps([{"ansible.builtin.shell": f"echo {{{{ keyops_switched[0].key }}}} >> {told}"}]))
    variables = {"keyops_keys": [item], "keyops_issuer": estate.issuer, "keyops_rotation_notify": str(notify)}
    variables["keyops_state_dir"] = str(estate.host.folder / "state")
    controller = Controller(tmp_path)
    assert controller.start_playbook(estate.host, "rotate", variables).process.wait(600) != 0
    assert read_files(item)[0] == before[0]
    openssl("verify", "-CAfile", estate.authority.certificate, item["certificate"])
    told.parent.mkdir()
    assert parse_changed_counts(controller.playbook(estate.host, "provision rotate", variables), estate.host) == [1, 1]
    assert told.read_text() == f"{item['key']}\n"
