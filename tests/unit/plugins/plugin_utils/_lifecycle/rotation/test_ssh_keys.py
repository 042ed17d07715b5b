# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A rotation keeps an SSH key usable for OpenSSH, and its ``.pub`` file current."""

from __future__ import annotations

import itertools
import subprocess
import sys
from pathlib import Path

import pytest
from faults.durable_steps import run_until_step
from guarded.bench import Bench

from ansible_collections.keyops.lifecycle.plugins.filter.key_options import key_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.key_files import read_facts
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.rotation import key_restore
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files import ssh_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files.restoring import FileRestore

PASSPHRASE = "a passphrase for a test"
OPENSSH_HEADER = "BEGIN OPENSSH PRIVATE KEY"


def ssh_keygen(*arguments: object) -> str:
    command = ["ssh-keygen", *map(str, arguments)]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True).stdout


class SshSite(Bench):
    """A host whose ``item`` is a key from ssh-keygen."""

    def __init__(self, directory: Path, *arguments: str, **options: str) -> None:
        super().__init__(directory)
        self.create_vault()
        self.public = Path(f"{self.key}.pub")
        self.item = {"key": str(self.key), "usage": "authentication", "regenerate": "never", **options}
        self.passphrase = options.get("passphrase")
        arguments = arguments or ("-t", "ed25519")
        ssh_keygen(*arguments, "-a", 1, "-N", self.passphrase or "", "-C", "alice@example.com", "-f", self.key)

    def read_key_id(self) -> str:
        return read_facts(str(self.key), self.passphrase).key_id

    def is_pair(self) -> bool:
        """Return whether OpenSSH loads the key, and ``.pub`` has its public key and the first comment."""
        derived = ssh_keygen("-y", "-P", self.passphrase or "", "-f", self.key)
        return self.public.read_text().split() == [*derived.split()[:2], "alice@example.com"]

    def rotate(self, key_id: str) -> dict:
        return self.run("rotate", {"keys": [self.item], "key_ids": [key_id]})

    def replace_key(self) -> str:
        """Rotate the key in use, and return its ID."""
        old_id = self.read_key_id()
        result = self.rotate(old_id)
        assert not result.get("failed"), result["msg"]
        assert self.read_key_id() != old_id
        return old_id

    def prepare(self) -> None:
        self.succeed("private_key", keys=[{**self.item, "key": f"{self.key}.next", "algorithm": "ed25519"}])

    def switch(self) -> None:
        """Activate the successor, and leave the switch pending, as it is while services are notified."""
        self.succeed("key_rotation", keys=key_options([self.item], "key_rotation"))

    def restore(self) -> None:
        paths = {"key": str(self.key), "passphrase": None, "certificate": None, "request": None, "rotation_dir": None}
        key_restore.restore(FileRestore(), paths, str(self.host.folder / "state"))


def test_the_successor_of_an_encrypted_key_is_encrypted_with_its_passphrase(tmp_path):
    site = SshSite(tmp_path, passphrase=PASSPHRASE)

    site.replace_key()

    assert OPENSSH_HEADER in site.key.read_text() and site.is_pair()
    with pytest.raises(subprocess.CalledProcessError):
        ssh_keygen("-y", "-P", "", "-f", site.key)


@pytest.mark.parametrize(("lacks", "cause"), [("passphrase", "lacks the passphrase"), ("bcrypt", "bcrypt")])
def test_an_encrypted_key_stays_if_its_successor_cannot_be_encrypted(tmp_path, monkeypatch, lacks, cause):
    site = SshSite(tmp_path, passphrase=PASSPHRASE)
    old_id = site.read_key_id()
    if lacks == "passphrase":
        del site.item["passphrase"]
    else:
        monkeypatch.setitem(sys.modules, "bcrypt", None)

    result = site.rotate(old_id)

    assert result["error_class"] == "RotationRefused" and cause in result["msg"]
    assert site.read_key_id() == old_id and site.is_pair()


@pytest.mark.parametrize("usage", ["authentication", "signature"])
def test_a_rollback_restores_the_public_file_and_the_next_run_switches_again(tmp_path, usage):
    site = SshSite(tmp_path, usage=usage)
    old_id = site.read_key_id()
    site.prepare()
    site.switch()
    new_id = site.read_key_id()
    assert new_id != old_id and site.is_pair()

    site.restore()
    assert site.read_key_id() == old_id and site.is_pair()

    site.succeed("rotate", keys=[site.item])
    assert site.read_key_id() == new_id and site.is_pair()


@pytest.mark.parametrize("killed", ["switch", "restore"])
def test_the_next_run_leaves_a_matching_public_file_after_a_kill_at_any_write(tmp_path, killed):
    site = SshSite(tmp_path)
    site.replace_key()  # so that each round makes the same writes
    for number in itertools.count(1):
        old_id = site.read_key_id()
        site.prepare()
        if killed == "restore":
            site.switch()

        ending = run_until_step(getattr(site, killed), number)

        ssh_keygen("-y", "-f", site.key)
        site.succeed("rotate", keys=[site.item])
        assert site.read_key_id() != old_id and site.is_pair(), number
        if not ending.was_killed:
            break
    assert number > 4


@pytest.mark.parametrize("has_public_file", [True, False])
def test_the_public_file_alone_keeps_an_old_rsa_key_in_pem(tmp_path, has_public_file):
    site = SshSite(tmp_path, "-t", "rsa", "-b", "2048", "-m", "PEM")
    site.replace_key()  # a key without a usage mark is kept anyway
    assert site.is_pair()
    if not has_public_file:
        site.public.unlink()

    old_id = site.replace_key()

    assert Path(f"{site.key}.{old_id[:16]}").exists() == has_public_file


def test_the_public_file_alone_gives_an_ed25519_successor_the_format_of_openssh(tmp_path):
    site = SshSite(tmp_path, "-t", "ecdsa", "-m", "PEM", algorithm="ed25519")
    site.replace_key()
    assert OPENSSH_HEADER in site.key.read_text() and site.is_pair()


def test_a_public_file_that_also_has_a_private_key_is_never_overwritten(tmp_path):
    site = SshSite(tmp_path)
    other = tmp_path / "other"
    ssh_keygen("-t", "ed25519", "-N", "", "-f", other)
    content = site.public.read_text() + other.read_text()
    site.public.write_text(content)

    assert "not just one SSH public key" in site.rotate(site.read_key_id())["msg"]
    ssh_keys.update_public_file(str(site.key), read_facts(str(other), None))

    assert site.public.read_text() == content
