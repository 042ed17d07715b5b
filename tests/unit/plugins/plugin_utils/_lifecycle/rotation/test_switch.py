# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The switch keeps what a service relied on or refuses beforehand, and a restore undoes it."""

from __future__ import annotations

import datetime
import os
import shutil
import stat
import subprocess
from functools import partial
from pathlib import Path

import pytest
from faults.killing import die_after, fork
from faults.outside import key_id
from hsm import token_scene
from issuers.authorities import EC, RSA, authority, create_csr, signed_by_openssl
from plays import story
from plays.host_side import openssl
from rotation.estate import PASSWORD, TLS, Estate
from rotation.rotating import EFFECTS

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._base import predictions
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FileMissing,
    KeyExists,
    KeyNotFound,
    OptionError,
    StateError,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import kept_chains
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import key_restore, rotation_lock
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pbes2
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files.restoring import FileRestore

FORMS = ["separate", "der", "traditional", "combined", "keystore", "rotation_dir", "link"]


@pytest.fixture(name="scene", scope="module")
def _scene(tmp_path_factory):
    return story.create_scene(tmp_path_factory.mktemp("switch"))


@pytest.fixture(name="estate")
def _estate(scene, tmp_path, monkeypatch):
    monkeypatch.setattr(pbes2.encrypt, "__defaults__", (1000,))  # fewer PBKDF2 iterations for successors
    host = story.Machine("web1", tmp_path / "web1", tmp_path / "vault" / "vault.db")
    host.folder.mkdir(mode=0o700)
    return Estate(scene, host, authority(tmp_path / "ca"))


def plant(estate, form="separate", kind=EC):
    """Return the provisioned item of another program's TLS key, whose certificate has its chain unless it is DER."""
    item = estate.plant("www", *TLS, kind=kind)
    item["request"]["extended_key_usage"] = ["serverAuth"]
    key, certificate = Path(item["key"]), Path(item["certificate"])
    certificate.write_bytes(certificate.read_bytes() + estate.authority.certificate.read_bytes())
    if form in ("traditional", "combined"):
        key.write_bytes(openssl("pkey", "-in", key, "-traditional"))
    if form == "der":
        key.write_bytes(openssl("pkcs8", "-topk8", "-nocrypt", "-in", key, "-outform", "DER"))
        certificate.write_bytes(openssl("x509", "-in", certificate, "-outform", "DER"))
    if form == "combined":
        key.write_bytes(key.read_bytes() + certificate.read_bytes())
    if form == "keystore":
        key.write_bytes(openssl("pkcs12", "-export", "-inkey", key, "-in", certificate, "-passout", f"pass:{PASSWORD}"))
        item["passphrase"] = PASSWORD
    if form in ("combined", "keystore"):
        certificate.unlink()
        item["certificate"] = item["key"]
    if form in ("combined", "rotation_dir"):
        item["rotation_dir"] = str(estate.host.folder / "old")
    if form == "link":
        (estate.host.folder / "certs").mkdir()
        certificate.rename(estate.host.folder / "certs" / "site.pem")
        certificate.symlink_to("certs/site.pem")
    key.chmod(0o640)
    estate.provision(item)
    return item


def run_rotation(estate, item, **options):
    return estate.host.run("key_rotation", keys=key_options([item], "key_rotation", estate.issuer), **options)


def inspect(estate, item, check_mode=False):
    """Return the host's own row about the key; the inspection must not warn."""
    rows = []
    estate.host.on_reply = lambda _step, results, relay: (rows.extend(results) or results, relay)
    keys = key_options([item], "key_rotation", estate.issuer)
    assert estate.host.run("key_rotation_info", check_mode=check_mode, keys=keys)["warnings"] == []
    estate.host.on_reply = None
    return rows[-1]


def prepare(estate, item):
    estate.prepare(item, key_ids=[inspect(estate, item)["key_id"]])


def send_leaf_alone(estate):
    (path,) = (path for path in estate.host.folder.rglob("*.next") if path.suffixes[-2] in (".pem", ".crt"))
    path.write_bytes(openssl("x509", "-in", path))


def read_pem(item, option):
    """Return the key or the certificates in service as PEM."""
    path = Path(item[option])
    content = path.read_bytes()
    if b"-----BEGIN" in content:
        return content
    if item["key"] == item["certificate"]:
        return openssl("pkcs12", "-in", path, "-noenc", "-passin", f"pass:{PASSWORD}")
    return openssl("pkey" if option == "key" else "x509", "-inform", "DER", "-in", path)


def read_public_key(item):
    return openssl("pkey", "-pubout", "-passin", f"pass:{PASSWORD}", stdin=read_pem(item, "key"))


def is_pair(item):
    return read_public_key(item) == openssl("x509", "-noout", "-pubkey", stdin=read_pem(item, "certificate"))


def read_files(estate):
    """Return the content and mode of each file outside the state directory, by relative path."""
    files = {}
    for path in estate.host.folder.rglob("*"):
        name = str(path.relative_to(estate.host.folder))
        if path.is_file() and not name.startswith("state/"):
            files[name] = (path.read_bytes(), stat.S_IMODE(path.stat().st_mode))
    return files


def locate(estate, item):
    """Return the item and the state directory, as the host's functions take them."""
    paths = {name: item.get(name) for name in ("key", "passphrase", "certificate", "rotation_dir")}
    return {**paths, "request": item["request"]["path"]}, str(estate.host.folder / "state")


@pytest.mark.parametrize("form", ["separate", "combined", "keystore"])
def test_a_certificate_that_comes_alone_keeps_the_chain(estate, form):
    item = plant(estate, form)
    prepare(estate, item)
    send_leaf_alone(estate)
    assert run_rotation(estate, item)["warnings"] == []
    chain = pem.read_contents(read_pem(item, "certificate"), pem.CERTIFICATE)
    assert is_pair(item) and chain[1:] == pem.read_contents(estate.authority.certificate.read_bytes(), pem.CERTIFICATE)


def test_the_chain_of_another_key_with_the_same_name_is_dropped_if_an_own_root_has_issued(estate, tmp_path):
    item = plant(estate)
    (tmp_path / "new").mkdir()
    estate.authority = authority(tmp_path / "new" / "ca")
    item["issuer"] = estate.issuer
    prepare(estate, item)
    send_leaf_alone(estate)
    assert run_rotation(estate, item)["refused_certificates"] == []
    assert is_pair(item) and read_pem(item, "certificate").count(b"BEGIN") == 1


def test_which_old_certificates_are_kept(tmp_path, monkeypatch):
    issuer = authority(tmp_path / "issuer", authority(tmp_path / "root", days=10), days=20)
    chain = pem.read_contents(issuer.certificate.read_bytes(), pem.CERTIFICATE)
    old, new = (
        pem.read_contents(signed_by_openssl(issuer, create_csr(tmp_path, name)), pem.CERTIFICATE)[0] for name in "ab"
    )
    assert kept_chains.complete_chain([new], [old, *chain]) == kept_chains.complete_chain([new], chain) == [new, *chain]
    assert kept_chains.complete_chain([new, chain[0]], [old, *chain]) == [new, chain[0]]
    assert kept_chains.complete_chain(chain[1:], chain[1:]) == chain[1:], "a certificate is not its own chain"
    start = times.now()
    for days, kept in ((15, chain[:1]), (25, [])):
        monkeypatch.setattr(times, "now", partial(start.__add__, datetime.timedelta(days=days)))
        assert kept_chains.complete_chain([new], [old, *chain]) == [new, *kept]


def test_the_inspection_describes_chain_and_successor(estate, tmp_path):
    estate.authority = authority(tmp_path / "issuer", authority(tmp_path / "root", days=20))
    item = {**plant(estate), "algorithm": "ec-p384"}
    unrelated = authority(tmp_path / "unrelated", days=10).certificate.read_bytes()
    Path(item["certificate"]).write_bytes(read_pem(item, "certificate") + unrelated)
    row = inspect(estate, item)
    assert (times.parse(row["chain_not_after"]) - times.now() + datetime.timedelta(hours=1)).days == 20
    assert [row[name] for name in ("next_algorithm", "next_modified", "next_issuer_id", "obstacle")] == [None] * 4
    prepare(estate, item)
    row = inspect(estate, item)
    assert row["next_algorithm"] == "ec-p384" and row["next_modified"] >= row["modified"]
    assert row["next_issuer_id"] == key_options([item], "key_rotation", estate.issuer)[0]["issuer_id"]


@pytest.mark.parametrize("variant", ["rsa", "der", "encrypted", "combined"])
def test_a_tls_key_stays_traditional_and_is_destroyed_in_its_turn(estate, variant):
    item = plant(estate, "combined" if variant == "combined" else "traditional", RSA if variant == "rsa" else EC)
    item["algorithm"] = "rsa-2048" if variant == "rsa" else "ec-p256"
    key = Path(item["key"])
    if variant == "der":
        key.write_bytes(openssl("ec", "-in", key, "-outform", "DER"))
    if variant == "encrypted":
        key.write_bytes(openssl("ec", "-in", key, "-aes256", "-passout", f"pass:{PASSWORD}"))
        item["passphrase"] = PASSWORD
    for _rotation in range(2):
        before = key.read_bytes()
        prepare(estate, item)
        assert run_rotation(estate, item)["warnings"] == run_rotation(estate, item, state="announced")["warnings"] == []
        after = key.read_bytes()
        header_size = 7 if variant == "der" else 31
        assert after != before and after[:header_size] == before[:header_size] and is_pair(item)
        assert (b"ENCRYPTED" in after) == (variant == "encrypted") and inspect(estate, item)["old"] == []
        result = estate.provision(item)
        assert not result["changed"] and result["warnings"] == []
    shutil.rmtree(estate.host.vault_path.parent)
    with pytest.raises(VaultUnavailable):  # it has no mark, but it is not another program's key
        estate.plan(item)


@pytest.mark.parametrize(("change", "reason"), [("purpose", "usage mark"), ("algorithm", "no other format")])
def test_another_traditional_key_becomes_pkcs8_with_a_warning(estate, change, reason):
    item = plant(estate, "traditional")
    if change == "purpose":
        del item["request"]["extended_key_usage"]
    else:
        item["algorithm"] = "ed25519"
    prepare(estate, item)
    (warning,) = run_rotation(estate, item)["warnings"]
    assert reason in warning and read_pem(item, "key").startswith(b"-----BEGIN PRIVATE KEY")


def test_dh_parameters_stay_in_their_files(estate):
    item = plant(estate)
    parameters = openssl("genpkey", "-genparam", "-algorithm", "DH", "-pkeyopt", "group:ffdhe2048")
    for option in ("key", "certificate"):
        Path(item[option]).write_bytes(read_pem(item, option) + parameters)
    estate.rotate(item)
    assert is_pair(item) and [read_pem(item, option).count(parameters) for option in ("key", "certificate")] == [1, 1]


def test_a_link_to_the_certificate_is_kept(estate):
    item = plant(estate, "link")
    old, old_id = read_pem(item, "certificate"), key_id(Path(item["key"]))
    assert estate.rotate(item) == []
    assert os.readlink(item["certificate"]) == "certs/site.pem" and is_pair(item)
    assert Path(f"{item['certificate']}.{old_id[:16]}").read_bytes() == old


@pytest.mark.parametrize("form", ["separate", "traditional", "combined"])
def test_the_new_files_have_the_acls_of_the_old_ones(estate, form):
    def read_acls():
        return subprocess.run(["getfacl", "-n", *paths], capture_output=True, text=True, check=True).stdout

    item = plant(estate, form)
    paths = [item["key"], item["certificate"]]
    subprocess.run(["setfacl", "-m", "u:65534:r,g:65534:r,g::-", *paths], check=True)
    acls, public_key = read_acls(), read_public_key(item)

    estate.rotate(item)

    assert read_public_key(item) != public_key
    assert read_acls() == acls and "user:65534:r--" in acls


def assert_refused(estate, item, error, text):
    """Assert that the inspection names an obstacle, and that the switch refuses with it and changes nothing."""
    before = read_files(estate)
    obstacle = inspect(estate, item)["obstacle"]
    with pytest.raises(error, match=text) as raised:
        run_rotation(estate, item)
    assert str(raised.value) == obstacle and read_files(estate) == before


@pytest.mark.parametrize("option", ["key", "certificate"])
def test_another_hard_link_is_refused_until_it_is_symbolic(estate, option):
    item, other = plant(estate), estate.host.folder / "other"
    prepare(estate, item)
    os.link(item[option], other)
    warnings = estate.host.run("private_key", keys=key_options([item], "private_key"))["warnings"]
    assert len(warnings) == (option == "key")
    assert_refused(estate, item, FileError, "hard links.*symbolic links")
    other.unlink()
    other.symlink_to(item[option])
    assert estate.switch(item) == [] and is_pair({**item, option: str(other)})


def test_a_link_to_a_foreign_file_is_not_written_through(estate):
    item = plant(estate)
    prepare(estate, item)
    os.remove(item["certificate"])
    os.symlink(estate.authority.certificate, item["certificate"])
    assert_refused(estate, item, FileError, "replace the link")


@pytest.mark.needs("root")
def test_another_users_link_is_not_written_through(estate):
    item = plant(estate, "link")
    prepare(estate, item)
    os.lchown(item["certificate"], 65534, -1)
    assert_refused(estate, item, FileError, "give the path of the file itself as certificate")


@pytest.mark.parametrize("form", ["separate", "keystore"])
def test_a_key_that_everyone_can_read_needs_a_mode(estate, form, reported):
    item = plant(estate, form)
    prepare(estate, item)
    os.chmod(item["key"], 0o644)
    estate.host.run("private_key", keys=key_options([item], "private_key"))
    (problem,) = [message for message in reported if message.id == "world-readable-key"]
    assert "a rotation refuses" in problem.cause
    assert_refused(estate, item, OptionError, "0644.*mode.*group")
    assert estate.switch({**item, "mode": "0640"}) == []
    assert stat.S_IMODE(os.stat(item["key"]).st_mode) == 0o640


def test_obstacles_are_known_without_a_successor_and_in_check_mode(estate, monkeypatch, reported):
    item, folder = plant(estate), estate.host.folder
    (folder / "open").mkdir()
    (folder / "open").chmod(0o777)
    monkeypatch.setitem(predictions._state, "is_check_mode", True)
    for change, text in (
        ({"owner": "no such user"}, "owner: "),
        ({"group": "no such group"}, "group: "),
        ({"mode": "0644"}, "mode: "),
        ({"rotation_dir": f"{folder}/open"}, "world-writable"),
        ({"certificate": f"{folder}/open/www.pem"}, "world-writable"),
        ({"request": {**item["request"], "path": f"{folder}/a/b/www.csr"}}, "does not exist"),
    ):
        assert text in inspect(estate, {**item, **change}, check_mode=True)["obstacle"]
    assert reported == []
    Path(f"{item['certificate']}.{key_id(Path(item['key']))[:16]}").write_text("a note")
    assert "reserved" in inspect(estate, item)["obstacle"]
    Path(item["key"]).write_bytes(read_pem(item, "key") + read_pem(item, "certificate"))
    assert "would be lost" in inspect(estate, item)["obstacle"]


@pytest.mark.parametrize("form", FORMS)
def test_a_restore_brings_back_the_files_and_keeps_the_successor(estate, form):
    item = plant(estate, form)
    before, old = read_files(estate), inspect(estate, item)
    prepare(estate, item)
    names, next_id = read_files(estate).keys(), inspect(estate, item)["next_key_id"]
    assert key_restore.find_previous(FileRestore(), *locate(estate, item)) is None
    certificates = tuple(pem.read_contents(read_pem(item, "certificate"), pem.CERTIFICATE))

    run_rotation(estate, item)
    assert key_restore.find_previous(FileRestore(), *locate(estate, item)) == key_restore.PreviousKey(
        old["key_id"], certificates
    )
    for _repetition in range(2):
        key_restore.restore(FileRestore(), *locate(estate, item))
    restored, row = read_files(estate), inspect(estate, item)
    assert restored.keys() == names and before.items() <= restored.items()
    assert (row["state"], row["begun"], row["next_key_id"], row["old"]) == ("ready", False, next_id, [])
    assert row["foreign"] and old["key_id"] not in next((estate.host.folder / "state/replaced").iterdir()).read_text()
    estate.prepare(item)
    assert read_files(estate) == restored, "nothing is generated or ordered"

    # The operator discards the certificate that the service has rejected.
    (rejected,) = (name for name in names if name.endswith((".pem.next", ".crt.next")))
    (estate.host.folder / rejected).unlink()
    estate.prepare(item)
    assert estate.switch(item) == [] and is_pair(item) and inspect(estate, item)["key_id"] == next_id


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize(("form", "sequel"), [("combined", "switch"), ("link", "switch"), ("rotation_dir", "restore")])
def test_the_next_run_ends_cleanly_after_a_killed_restore(estate, form, sequel):
    item = plant(estate, form)
    restore = partial(key_restore.restore, FileRestore(), *locate(estate, item))
    for number in range(1, 30):
        old_id, old_public_key = inspect(estate, item)["key_id"], read_public_key(item)
        old_chain = pem.read_contents(read_pem(item, "certificate"), pem.CERTIFICATE)
        names = set(read_files(estate))
        estate.prepare(item, key_ids=[old_id])
        run_rotation(estate, item)
        new_public_key = read_public_key(item)

        status = os.waitpid(fork(partial(die_after, number, restore, EFFECTS)), 0)[1]
        assert read_public_key(item) in (old_public_key, new_public_key) and inspect(estate, item)["obstacle"] is None
        if sequel == "restore":
            restore()
            assert read_public_key(item) == old_public_key and is_pair(item)
        assert estate.switch(item) == [] and is_pair(item) and read_public_key(item) == new_public_key

        files = read_files(estate)
        (kept,) = files.keys() - names
        assert kept.endswith(old_id[:16]) and pem.read_contents(files[kept][0], pem.CERTIFICATE) == old_chain
        assert os.stat(item["key"]).st_nlink == 1 and stat.S_IMODE(os.stat(item["key"]).st_mode) == 0o640
        assert openssl("req", "-in", item["request"]["path"], "-noout", "-pubkey") == new_public_key
        if not os.WIFSIGNALED(status):
            break
    assert status == 0 and number > 6


def test_a_csr_that_only_one_of_the_keys_has_stays_with_it(estate):
    item = plant(estate)
    csr = item["request"]["path"]
    for missing in (csr, f"{csr}.next"):
        estate.provision(item)
        prepare(estate, item)
        os.remove(missing)
        names = read_files(estate).keys()
        run_rotation(estate, item)
        key_restore.restore(FileRestore(), *locate(estate, item))
        assert read_files(estate).keys() == names


def test_what_is_not_restored(estate):
    item = plant(estate)
    suffix = key_id(Path(item["key"]))[:16]
    prepare(estate, item)
    run_rotation(estate, item)
    before = read_files(estate)
    for name, content, error in (
        (f"www.key.{suffix}", None, KeyNotFound),
        (f"www.key.{suffix}", read_pem(item, "key"), KeyNotFound),
        (f"www.pem.{suffix}", None, FileMissing),
        (f"www.pem.{suffix}", read_pem(item, "certificate"), FileError),
        ("www.key.next", estate.authority.key.read_bytes(), KeyExists),
    ):
        path = estate.host.folder / name
        path.unlink(missing_ok=True)
        if content:
            path.write_bytes(content)
        with pytest.raises(error, match=name):
            key_restore.restore(FileRestore(), *locate(estate, item))
        path.write_bytes(before.get(name, [b""])[0])
        assert is_pair(item)

    mail = estate.item("mail", usage="key_agreement")
    estate.provision(mail)
    prepare(estate, mail)
    run_rotation(estate, mail)
    with pytest.raises(StateError, match="only signing keys"):
        key_restore.find_previous(FileRestore(), *locate(estate, mail))


def test_a_token_key_that_cannot_be_relabelled_has_an_obstacle(tmp_path):
    host = token_scene.Host(story.Scene(tmp_path), "mail1", ("ops",))
    keys = [
        {"key": host.key(label)["key"], "pin": host.pin, "usage": usage, "algorithm": "ec-p256", "archive": False}
        for label, usage in (("mail", "key_agreement"), ("tls", "authentication"))
    ]
    host.machine.run("private_key", keys=key_options(keys, "private_key"))
    rows = []
    host.machine.on_reply = lambda _step, results, relay: (rows.extend(results) or results, relay)
    host.machine.run("key_rotation_info", keys=key_options(keys, "key_rotation"))
    assert "cannot be relabelled" in rows[0]["obstacle"] and rows[1]["obstacle"] is None


def test_a_successor_that_cannot_be_relabelled_is_removed_with_its_own_item(tmp_path):
    host = token_scene.Host(story.Scene(tmp_path), "mail1", ("ops",))
    options = {"pin": host.pin, "usage": "key_agreement", "algorithm": "ec-p256", "archive": False}
    mail, successor = ({"key": host.key(label)["key"], **options} for label in ("mail", "mail.next"))
    host.machine.run("private_key", keys=key_options([mail], "private_key"))
    host.machine.run("private_key", keys=key_options([successor], "private_key"))

    (row,) = host.machine.run("key_rotation_info", keys=key_options([mail], "key_rotation"))["results"]

    assert f"Give {successor['key']} an item of its own with state: absent" in row["problem"]


def test_each_step_changes_the_fingerprint(estate):
    item = plant(estate)
    fingerprints = [rotation_lock.compute_fingerprint(*locate(estate, item))]
    for step in (inspect, prepare, run_rotation, partial(run_rotation, state="announced")):
        step(estate, item)
        fingerprints.append(rotation_lock.compute_fingerprint(*locate(estate, item)))
    assert fingerprints[0] == fingerprints[1] and len(set(fingerprints)) == 4


def test_the_switch_waits_for_the_lock(estate, monkeypatch, tmp_path):
    with rotation_lock.hold(str(tmp_path / "unused"), check_mode=True):
        assert not (tmp_path / "unused").exists()
    item = plant(estate)
    prepare(estate, item)
    monkeypatch.setattr(rotation_lock, "_TIMEOUT", 0)

    def switch_in_vain():
        with pytest.raises(FileError, match="another run"):
            run_rotation(estate, item)

    with rotation_lock.hold(str(estate.host.folder / "state"), check_mode=False):
        assert os.waitpid(fork(switch_in_vain), 0)[1] == 0
        assert run_rotation(estate, item)["changed"]
