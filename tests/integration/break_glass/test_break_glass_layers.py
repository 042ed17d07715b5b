# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The page opens a key whose agents have a post-quantum key and none, each way that it names."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from pathlib import Path

import pytest
from harness import other_openssl
from manual.break_glass import PROGRAMS, StepFailed, Terminal
from plays import story


@pytest.fixture(name="archived", scope="module")
def _archived(tmp_path_factory: pytest.TempPathFactory) -> tuple[story.Scene, str]:
    """Two agents have an ML-KEM key, one of each size; the third has none."""
    scene = story.create_scene(tmp_path_factory.mktemp("scene"))
    for agent, algorithm in zip(scene.agents, ("ml-kem-768", "ml-kem-1024")):
        agent.make_post_quantum_key(algorithm=algorithm)
    key_id = scene.generate(scene.machine("mail1"))
    scene.archive(scene.machine("mail1"))
    return scene, key_id


#: The step, and the openssl that it takes; none: the machine's own.
WAYS = [
    ("take layer off", "3.6"),
    ("take layer off with older openssl", "3.5"),
    ("take layer off with python", ""),
]


@pytest.mark.parametrize("layered", [1, 2])
@pytest.mark.parametrize(("step", "version"), WAYS)
def test_an_agent_of_each_kind_opens_the_key(
    step: str, version: str, layered: int, archived: tuple[story.Scene, str], tmp_path: Path
) -> None:
    scene, key_id = archived
    programs = [name for name in PROGRAMS if name != "openssl" or not version]
    programs += [str(other_openssl.find(version))] if version else []
    (tmp_path / "python3").write_text(f'#!/bin/sh\nexec "{sys.executable}" "$@"\n')
    (tmp_path / "python3").chmod(0o755)
    with contextlib.closing(
        Terminal(tmp_path, [*programs, str(tmp_path / "python3")], VAULT=scene.vault_path)
    ) as terminal:
        terminal.run("list")
        terminal.run("take", KEY_ID=key_id, REVISION=1, GROUP=0)
        with pytest.raises(StepFailed, match="does not open"):
            terminal.run(step, PLACE=layered, POST_QUANTUM_KEY=scene.agents[2 - layered].folder / "post-quantum.key")
        terminal.run(step, PLACE=layered, POST_QUANTUM_KEY=scene.agents[layered - 1].folder / "post-quantum.key")
        for place in (layered, 3):
            terminal.run("open share", PLACE=place, AGENT_KEY=scene.agents[place - 1].folder / "encryption.key")
        terminal.run("open key")
        assert "is the key" in terminal.run("check key")


@pytest.mark.parametrize("algorithm", ["ml-kem-768", "ml-kem-1024"])
def test_a_lost_ml_kem_key_decrypts_again(algorithm: str, archived: tuple[story.Scene, str], tmp_path: Path) -> None:
    program = str(other_openssl.find("3.6"))
    scene = story.Scene(tmp_path, archived[0].agents)
    host = scene.machine("mail1")

    def openssl(*arguments: str | Path, stdin: bytes = b"") -> bytes:
        return subprocess.run([program, *arguments], input=stdin, cwd=tmp_path, capture_output=True, check=True).stdout

    key_id = scene.generate(host, usage="key_transport", algorithm=algorithm)
    assert scene.archive(host)["changed"]
    openssl("pkey", "-in", host.folder / "mail.key", "-pubout", "-out", "mail.pub")
    issuer_key = scene.agents[0].folder / "signing.key"
    openssl("x509", "-new", "-subj", "/CN=mail", "-key", issuer_key, "-force_pubkey", "mail.pub", "-out", "mail.pem")
    message = openssl("cms", "-encrypt", "-binary", "-aes-256-gcm", "mail.pem", stdin=b"the minutes")
    (host.folder / "mail.key").unlink()

    programs = [name for name in PROGRAMS if name != "openssl"]
    with contextlib.closing(Terminal(tmp_path, [*programs, program], VAULT=scene.vault_path)) as terminal:
        terminal.run("list")
        taken = terminal.run("take", KEY_ID=key_id, REVISION=1, GROUP=0)
        for place, agent in enumerate(scene.agents[:2], 1):
            terminal.run("take layer off", PLACE=place, POST_QUANTUM_KEY=agent.folder / "post-quantum.key")
            terminal.run("open share", PLACE=place, AGENT_KEY=agent.folder / "encryption.key")
        terminal.run("open key")
        assert "is the key" in terminal.run("check key")
        recovered = Path(taken.rpartition("taken: ")[2].strip()) / "key.pem"
        assert openssl("cms", "-decrypt", "-binary", "-inkey", recovered, stdin=message) == b"the minutes"
