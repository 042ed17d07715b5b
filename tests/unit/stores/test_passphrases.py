# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host re-encrypts the files of a key. OpenSSL verifies the results."""

import itertools
import os
import subprocess

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import pkcs12
from faults.durable_steps import run_until_step
from key_files import file_acl

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.host_task import HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import pbes2
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.passphrases import CHANGE_PASSPHRASES
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files import passphrases

OLD = "the old phrase"
NEW = "the new phrase"
LAST_YEAR_NS = 1_600_000_000_123_456_789


@pytest.fixture(autouse=True)
def _few_iterations(monkeypatch):
    monkeypatch.setattr(pbes2.encrypt, "__defaults__", (1000,))


def generate():
    return ec.generate_private_key(ec.SECP256R1())


def write_key(path, passphrase=OLD, is_predecessor=False):
    key = key_file.from_cryptography(generate(), "key_agreement")
    if is_predecessor:
        path = path.with_name(f"{path.name}.{key.facts.key_id[:16]}")
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(key_file.serialize(key, passphrase))
    return path


def describe(path, **options):
    change = {"key": str(path), "certificate": None, "rotation_dir": None, "passphrase": NEW, "old_passphrase": OLD}
    return {**change, **options}


def run(tmp_path, *changes, check_mode=False):
    task = HostTask({"state_dir": str(tmp_path / "state")}, check_mode, CHANGE_PASSPHRASES.name, list(changes))
    return passphrases.run(task)


def read_public_key(path, passphrase):
    """Return the public key if OpenSSL opens the file, and otherwise nothing."""
    command = ["openssl", "pkey", "-pubout", "-in", path, "-passin", f"pass:{passphrase}"]
    return subprocess.run(command, capture_output=True, check=False).stdout


def write_family(directory):
    """Write a key's predecessors, its successor and the key itself, and return their paths and the change."""
    key = directory / "keys/mail.key"
    base = directory / "rotation/keys_mail.key"
    paths = [write_key(key, is_predecessor=True), write_key(base, is_predecessor=True)]
    paths += [write_key(base.with_name("keys_mail.key.next")), write_key(key)]
    return paths, describe(key, rotation_dir=str(base.parent))


def test_all_files_change_once_and_keep_their_key_and_attributes(tmp_path):
    paths, change = write_family(tmp_path)
    public_keys = [read_public_key(path, OLD) for path in paths]
    for path in paths:
        path.chmod(0o640)
        os.utime(path, ns=(LAST_YEAR_NS, LAST_YEAR_NS))

    assert run(tmp_path, change).results == [{"key": change["key"], "files": list(map(str, paths)), "error": None}]

    assert [read_public_key(path, NEW) for path in paths] == public_keys
    for path in paths:
        assert not read_public_key(path, OLD)
        assert (path.stat().st_mode & 0o777, path.stat().st_mtime_ns) == (0o640, LAST_YEAR_NS)
        assert key_file.read_facts(path.read_bytes(), NEW).bound_usage == "key_agreement"
    contents = [path.read_bytes() for path in paths]
    assert not run(tmp_path, change).changed
    assert [path.read_bytes() for path in paths] == contents


def test_a_kill_at_any_point_leaves_files_that_one_passphrase_opens(tmp_path):
    progress = set()
    for number in itertools.count(1):
        directory = tmp_path / str(number)
        directory.mkdir()
        paths, change = write_family(directory)
        public_keys = [read_public_key(path, OLD) for path in paths]

        ending = run_until_step(lambda directory=directory, change=change: run(directory, change).changed, number)

        with_new = [read_public_key(path, NEW) for path in paths]
        assert [found or read_public_key(path, OLD) for found, path in zip(with_new, paths)] == public_keys
        assert all(with_new) or not with_new[-1], "the key in use must be the last"
        progress.add(sum(map(bool, with_new)))
        run(directory, change)
        assert [read_public_key(path, NEW) for path in paths] == public_keys
        assert {*directory.glob("keys/*"), *directory.glob("rotation/*")} == set(paths)
        if not ending.was_killed:
            break
    assert progress == {0, 1, 2, 3, 4}


def test_an_acl_stays(tmp_path):
    path = write_key(tmp_path / "a.key")
    file_acl.let_group_read(path, os.getgid())
    assert run(tmp_path, describe(path)).changed
    assert file_acl.group_can_read(path, os.getgid())


def test_a_passphrase_is_added_and_removed(tmp_path):
    path = write_key(tmp_path / "a.key", None)
    plain = path.read_bytes()
    assert run(tmp_path, describe(path, old_passphrase="")).changed
    assert read_public_key(path, NEW) and not read_public_key(path, "")
    assert run(tmp_path, describe(path, old_passphrase=NEW, passphrase=None)).changed
    assert path.read_bytes() == plain
    assert not run(tmp_path, describe(path, old_passphrase=NEW, passphrase=None)).changed


def test_a_combined_file_keeps_its_other_blocks_and_text(tmp_path):
    path = write_key(tmp_path / "a.pem")
    before = b"# for the proxy\n" + pem.write("CERTIFICATE", b"leaf")
    after = pem.write("DH PARAMETERS", b"parameters")
    path.write_bytes(before + path.read_bytes() + after)
    run(tmp_path, describe(path, certificate=str(path)))
    assert path.read_bytes() == before + pem.read_private_key_block(path.read_bytes()).text + after
    assert read_public_key(path, NEW)


@pytest.mark.parametrize(("encoding", "form"), [("PEM", "TraditionalOpenSSL"), ("DER", "PKCS8")])
def test_the_encoding_stays_and_a_new_format_is_reported(tmp_path, reported, encoding, form):
    path = tmp_path / "a.key"
    encryption = serialization.BestAvailableEncryption(OLD.encode())
    formats = (getattr(serialization.Encoding, encoding), getattr(serialization.PrivateFormat, form))
    path.write_bytes(generate().private_bytes(*formats, encryption))
    run(tmp_path, describe(path))
    assert key_file.read_facts(path.read_bytes(), NEW).container == "encrypted-pkcs8"
    assert pem.looks_like_pem(path.read_bytes()) == (encoding == "PEM")
    assert len(reported) == (form != "PKCS8")


def test_a_symbolic_link_stays_and_its_target_changes(tmp_path):
    target = write_key(tmp_path / "archive/a1.key")
    link = tmp_path / "a.key"
    link.symlink_to(target)
    assert run(tmp_path, describe(link)).changed
    assert link.is_symlink() and read_public_key(target, NEW)


def test_a_key_that_neither_passphrase_opens_keeps_its_files_and_blocks_no_other(tmp_path):
    locked = write_key(tmp_path / "a.key", "a third phrase")
    predecessor = write_key(locked, is_predecessor=True)
    other = write_key(tmp_path / "b.key")
    failed, changed = run(tmp_path, describe(locked), describe(other)).results
    assert failed["error"]["class"] == "WrongPassphrase" and str(locked) in failed["error"]["message"]
    assert read_public_key(predecessor, OLD)
    assert changed["files"] == [str(other)]


def test_other_files_that_cannot_change_are_named(tmp_path, reported):
    key = write_key(tmp_path / "a.key")
    strays = [write_key(tmp_path / "a.key.2020010112000000"), write_key(tmp_path / "a.key.next", "a third phrase")]
    result = run(tmp_path, describe(key))
    assert result.results[0]["files"] == [str(key)]
    assert [message.place for message in reported] == list(map(str, strays))


def test_a_keystore_is_refused_until_it_has_the_new_passphrase(tmp_path):
    path = tmp_path / "a.p12"
    rows = []
    for passphrase in (OLD, NEW):
        encryption = serialization.BestAvailableEncryption(passphrase.encode())
        path.write_bytes(pkcs12.serialize_key_and_certificates(b"a", generate(), None, None, encryption))
        rows += run(tmp_path, describe(path)).results
    assert f"keytool -storepasswd -keystore {path}" in rows[0]["error"]["message"]
    assert rows[1] == {"key": str(path), "files": [], "error": None}


def test_an_openssh_key_is_refused_with_its_command(tmp_path):
    path = tmp_path / "id"
    formats = (serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH)
    path.write_bytes(generate().private_bytes(*formats, serialization.NoEncryption()))
    (row,) = run(tmp_path, describe(path, old_passphrase="")).results
    assert f"ssh-keygen -p -f {path}" in row["error"]["message"]


def test_a_file_with_another_hard_link_is_refused(tmp_path):
    path = write_key(tmp_path / "a.key")
    os.link(path, tmp_path / "copy")
    (row,) = run(tmp_path, describe(path)).results
    assert row["error"]["class"] == "FileError" and read_public_key(path, OLD)


@pytest.mark.parametrize("passphrase", ["", "with a line break\n", "None"])
def test_a_mistaken_new_passphrase_is_refused(tmp_path, passphrase):
    path = write_key(tmp_path / "a.key")
    (row,) = run(tmp_path, describe(path, passphrase=passphrase)).results
    assert row["error"]["class"] == "OptionError" and read_public_key(path, OLD)


def test_content_that_the_disk_has_not_stored_replaces_nothing(tmp_path, monkeypatch):
    path = write_key(tmp_path / "a.key")
    write = os.write
    with monkeypatch.context() as patch:
        patch.setattr(os, "write", lambda descriptor, data: write(descriptor, bytes(len(data))))
        (row,) = run(tmp_path, describe(path)).results
    assert row["error"]["class"] == "FileError" and read_public_key(path, OLD)


def test_check_mode_writes_nothing_and_lets_later_steps_read_the_new_content(tmp_path):
    path = write_key(tmp_path / "a.key")
    content = path.read_bytes()
    assert run(tmp_path, describe(path), check_mode=True).changed
    with passphrases.predict([describe(path)]):
        assert key_file.read_facts(safe_files.read_key_file(str(path)).content, NEW).bound_usage == "key_agreement"
    assert safe_files.read_file(str(path)) == content
    assert list(tmp_path.iterdir()) == [path]
