# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The break-glass page recovers a disk key that cryptsetup accepts, and an identity that age accepts."""

import contextlib
import subprocess

import pytest
from luks import archived_disks, luks_images
from manual.break_glass import StepFailed, Terminal
from plays import story

from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.containers import age


@pytest.fixture(name="scene")
def _scene(tmp_path):
    return story.create_scene(tmp_path, 2)


@pytest.fixture(name="terminal", params=["bash", "sh"])
def _terminal(request, scene, tmp_path):
    with contextlib.closing(Terminal(tmp_path, shell=request.param, VAULT=scene.vault_path)) as terminal:
        yield terminal


def decrypt(terminal, scene, key_id):
    """Follow steps 1 to 4, and return the list of keys."""
    listing = terminal.run("list")
    terminal.run("take", KEY_ID=key_id, REVISION=1, GROUP=0)
    for number, agent in enumerate(scene.agents, 1):
        terminal.run("open share", PLACE=number, AGENT_KEY=agent.folder / "encryption.key")
    terminal.run("open key")
    terminal.run("check key")
    return listing


def run(*command, stdin=b""):
    return subprocess.run(command, input=stdin, capture_output=True, check=True).stdout


@pytest.mark.parametrize("algorithm", ["x25519", "ec-p256"])
def test_a_disk_key_unlocks_its_volume(scene, terminal, tmp_path, algorithm):
    key_id, text = archived_disks.add_key(
        {"backend": "sqlite", "path": str(scene.vault_path)}, scene.groups(), algorithm=algorithm
    )
    image = tmp_path / "disk.img"
    luks_images.create(image, text)

    assert f"db1:luks:{archived_disks.UUID}" in decrypt(terminal, scene, key_id)
    terminal.run("disk key")
    assert luks_images.opens(image, (terminal.folder / "disk.key").read_bytes())

    der = terminal.folder / "key.der"
    der.write_bytes(der.read_bytes().replace(text, text[::-1]))
    with pytest.raises(StepFailed):
        terminal.run("disk key")
    assert not (terminal.folder / "disk.key").exists()


def test_an_age_identity_decrypts_its_files(scene, terminal):
    original = run("age-keygen")
    encrypted = run("age", "-r", run("age-keygen", "-y", stdin=original).strip(), stdin=b"a backup")
    (key,) = age.list_keys(age.read_lines(original)).values()
    archived_disks.archive(
        {"backend": "sqlite", "path": str(scene.vault_path), "create": True}, scene.groups(), key, "db1", "/keys.txt"
    )

    decrypt(terminal, scene, key.facts.key_id)
    terminal.run("age identity")
    identity = terminal.folder / "identity.txt"
    assert identity.read_bytes() == original.splitlines(keepends=True)[-1]
    assert run("age", "-d", "-i", identity, stdin=encrypted) == b"a backup"

    (terminal.folder / "key.pem").write_bytes((scene.agents[0].folder / "encryption.key").read_bytes())
    with pytest.raises(StepFailed):
        terminal.run("age identity")
