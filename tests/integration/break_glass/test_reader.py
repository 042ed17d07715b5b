# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""docs/formats.md is enough: a reader in another language, written from that page, reads what the product wrote."""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest
from harness import prerequisites
from plays import host_side, story

READER = Path(__file__).resolve().parents[2] / "reader" / "reader.pl"


@dataclass
class Archive:
    """A vault with two keys, and who opens them."""

    scene: story.Scene
    host: story.Machine
    key_ids: list[str]

    def read(self, *arguments: object) -> subprocess.CompletedProcess:
        """Run the reader on the vault."""
        prerequisites.require("perl")
        command = ["perl", READER, self.scene.vault_path, *arguments]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def agent_keys(self, *numbers: int) -> list[Path]:
        """Encryption keys of these agents, counted from 0."""
        return [self.scene.agents[number].folder / "encryption.key" for number in numbers]


@pytest.fixture(name="archive", scope="module")
def _archive(tmp_path_factory: pytest.TempPathFactory) -> Archive:
    scene = story.Scene(tmp_path_factory.mktemp("reader"))
    kinds = ("EC:P-521", "RSA:2048", "EC:P-256")
    scene.agents = [story.make_agent(scene.folder / "agents", f"agent {kind}", kind) for kind in kinds]
    host = scene.machine("mail1")
    story.create_key_and_certificate(
        host.folder / "log.key", host.folder / "log.pem", "log", "EC:P-384", "digitalSignature"
    )
    host.log_signing_key = str(host.folder / "log.key")
    key_ids = []
    for name, threshold in (("two.key", 2), ("three.key", 3)):
        key_ids.append(scene.generate(host, name))
        scene.archive(host, name, key_owner='Zoë\'s "mail"', recovery_groups=scene.groups(threshold))
    return Archive(scene, host, key_ids)


def test_it_lists_the_keys(archive: Archive) -> None:
    assert sorted(archive.read().stdout.splitlines()) == sorted(
        f'["{key_id}","Zoë\'s \\"mail\\""]' for key_id in archive.key_ids
    )


@pytest.mark.parametrize(("name", "agents"), [("two.key", (0, 1)), ("two.key", (2, 1)), ("three.key", (0, 1, 2))])
def test_a_quorum_opens_a_key(archive: Archive, name: str, agents: tuple[int, ...]) -> None:
    key_id = archive.key_ids[name == "three.key"]
    opened = archive.read(key_id, *archive.agent_keys(*agents))
    assert opened.returncode == 0, opened.stderr
    assert opened.stdout.encode() == host_side.openssl("pkey", "-in", archive.host.folder / name)


def test_fewer_do_not(archive: Archive) -> None:
    opened = archive.read(archive.key_ids[1], *archive.agent_keys(0, 2))
    assert opened.returncode and not opened.stdout and "no group has a quorum" in opened.stderr


def test_it_verifies_the_log_up_to_the_head_in_the_newest_receipt(archive: Archive) -> None:
    done = archive.read("log", archive.host.folder / "log.pem")
    receipt = json.loads((archive.host.folder / "state" / "receipts" / f"{archive.key_ids[-1]}.json").read_bytes())
    assert done.stdout == f"{receipt['log_number']} {receipt['log_digest']}\n", done.stderr


def test_another_key_does_not_verify_the_log(archive: Archive) -> None:
    done = archive.read("log", archive.scene.agents[0].folder / "signing.pem")
    assert done.returncode and not done.stdout
