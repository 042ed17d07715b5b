# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A certificate file that cannot be renamed is written in place, and an interrupted write is completed."""

from __future__ import annotations

import errno
import fcntl
import itertools
import os
import ssl
import subprocess

import pytest
from faults.durable_steps import DURABLE_WRITES, run_until_step

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import file_locks, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.certification import (
    certificate_files,
    certificate_restore,
    in_place,
    installed_certificates,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate


def openssl(*arguments):
    return subprocess.run(["openssl", *map(str, arguments)], capture_output=True, check=True).stdout


def to_der(certificate):
    return ssl.PEM_cert_to_DER_cert(certificate.decode())


@pytest.fixture(name="pems", scope="module")
def _pems(tmp_path_factory):
    """A key, a long and a short certificate of it, and another key's certificate."""
    folder = tmp_path_factory.mktemp("keys")
    for name in ("own", "other"):
        openssl("genpkey", "-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256", "-out", folder / name)
    return {
        "key": (folder / "own").read_bytes(),
        "long": openssl("req", "-x509", "-key", folder / "own", "-subj", "/CN=" + "w" * 60),
        "short": openssl("req", "-x509", "-key", folder / "own", "-subj", "/CN=w"),
        "other": openssl("req", "-x509", "-key", folder / "other", "-subj", "/CN=other"),
    }


class Linked:
    """A certificate file with a second hard link, which is to get the short certificate."""

    def __init__(self, folder, pems):
        self.path, self.link, self.state = folder / "www.pem", folder / "link.pem", folder / "state"
        self.old, self.new = pems["long"], pems["short"]
        self.key_id = key_id_of_certificate(to_der(self.new))
        self.path.write_bytes(self.old)
        os.link(self.path, self.link)

    def read(self):
        return safe_files.read_existing(str(self.path))

    def write(self, observed=None):
        new = safe_files.NewFile(str(self.path), self.new)
        in_place.replace_all([in_place.Replacement(new, observed or self.read(), self.key_id)], str(self.state))

    def interrupt(self):
        """Kill a write after its first bytes."""
        pwrite = os.pwrite

        def write_partly():
            os.pwrite = lambda file, content, offset: (pwrite(file, content[:300], offset), os._exit(9))
            self.write()

        assert run_until_step(write_partly, 0).was_killed
        assert self.link.read_bytes() not in (self.old, self.new)

    def list_copies(self):
        return list(self.state.glob("rewrites/*.json"))


@pytest.fixture(name="file")
def _file(tmp_path, pems):
    return Linked(tmp_path, pems)


@pytest.mark.parametrize("encode", [bytes, to_der])
def test_all_names_get_the_new_certificate(file, encode):
    file.path.write_bytes(encode(file.old))
    file.new = encode(file.new)
    file.write()
    assert file.link.read_bytes() == file.new and file.link.samefile(file.path) and not file.list_copies()


@pytest.mark.parametrize("names", ["long key", "key", "other", "long other", "long text", ""])
def test_a_file_with_anything_else_is_never_written_in_place(file, pems, names):
    content = b"".join({**pems, "text": b"verify = on\n"}[name] for name in names.split())
    file.path.write_bytes(content)
    file.write()
    assert (file.path.read_bytes(), file.link.read_bytes()) == (file.new, content)


@pytest.mark.parametrize("plant", [os.link, os.symlink])
def test_a_file_that_is_swapped_in_after_the_check_is_not_written(file, pems, plant, monkeypatch):
    key = file.path.with_name("key")
    key.write_bytes(pems["key"])
    os.link(key, file.path.with_name("key-link"))
    observed = file.read()
    file.path.unlink()
    plant(key, file.path)
    monkeypatch.setattr(in_place, "is_chosen", lambda *_arguments: True)

    with pytest.raises(FileError):
        file.write(observed)
    assert key.read_bytes() == pems["key"]


def test_a_writer_under_another_name_is_waited_for(file, monkeypatch):
    monkeypatch.setattr(file_locks, "_DIRECTORY_TIMEOUT", 0)
    with file.link.open() as other:
        fcntl.flock(other, fcntl.LOCK_EX)
        with pytest.raises(FileError, match="lock"):
            file.write()
    assert file.link.read_bytes() == file.old


def test_every_kill_leaves_a_whole_certificate(file):
    writes = [*DURABLE_WRITES, (os, "pwrite"), (os, "ftruncate")]
    for number in itertools.count(1):
        file.path.write_bytes(file.old)
        if not run_until_step(file.write, number, writes).was_killed:
            break
        assert file.link.read_bytes().rstrip() in (file.old.rstrip(), file.new.rstrip())
        in_place.repair_all(str(file.state))
        assert file.link.read_bytes() in (file.old, file.new) and not file.list_copies()
    assert number > 4


def test_a_torn_file_is_repaired(file):
    file.interrupt()
    in_place.repair(str(file.path), str(file.state))
    assert file.link.read_bytes() == file.new and not file.list_copies()


def test_a_repair_leaves_what_another_program_has_written_since(file, pems):
    file.interrupt()
    file.path.write_bytes(pems["key"])
    in_place.repair_all(str(file.state))
    assert file.path.read_bytes() == pems["key"] and not file.list_copies()


def test_a_full_disk_leaves_the_old_certificate(file, pems, monkeypatch):
    file.old, file.new = pems["short"], pems["long"]
    file.path.write_bytes(file.old)
    pwrite = os.pwrite

    def write_without_growing(descriptor, content, offset):
        if offset >= len(file.old):
            raise OSError(errno.ENOSPC, "full")
        return pwrite(descriptor, content[: len(file.old) - offset], offset)

    monkeypatch.setattr(os, "pwrite", write_without_growing)
    with pytest.raises(FileError, match="full"):
        file.write()
    assert file.link.read_bytes() == file.old


def test_a_rejected_certificate_is_taken_back_under_all_names(file):
    state = str(file.state)
    backups = installed_certificates.build_backup_files(state, certificate_files.read(str(file.path)))
    note = installed_certificates.InstallationNote("asked", "", backups[0].path)
    installed_certificates.store([*backups, installed_certificates.build_note_file(state, to_der(file.new), note)])
    file.write()

    item = {"key": str(file.path.with_name("www.key")), "passphrase": None, "certificate": str(file.path)}
    certificate_restore.restore(item, state)

    assert file.link.read_bytes() == file.old and file.link.samefile(file.path)


def test_a_mount_point_that_holds_a_key_is_refused_beforehand(file, pems, monkeypatch):
    monkeypatch.setattr(in_place, "_read_mount_id", os.path.isdir)
    in_place.check_replaceable(file.read(), file.key_id)
    file.path.write_bytes(pems["key"] + file.old)
    with pytest.raises(FileError, match="mount point"):
        in_place.check_replaceable(file.read(), file.key_id)
