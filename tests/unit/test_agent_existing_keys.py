# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent answers letters with the keys that they have: those of any release, or of other tools."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from hsm import tokens
from plays import story
from plays.local_play import CHECKOUT

from keyops_agent import cli

RELEASED = CHECKOUT / "tests/released"
OLDEST = RELEASED / "a03f6f0.tar.xz"
RELEASES = [OLDEST, *sorted(set(RELEASED.glob("*.tar.xz")) - {OLDEST})]


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KEYOPS_AGENT_DIR", raising=False)
    return tmp_path


def run(*arguments, typed=""):
    return CliRunner().invoke(cli.main, list(map(str, arguments)), input=typed, catch_exceptions=False)


class Archive:
    """A vault whose officer asks the agents for proofs."""

    def __init__(self, controller: story.Machine, groups: list[dict]) -> None:
        self._controller = controller
        self._groups = groups
        self.inbox = controller.vault_path.parent / "letters/inbox"

    def list_letters(self) -> dict[str, str]:
        """Store the replies, and return the file of each open letter by its agent."""
        result = self._controller.run("recovery_agents", recovery_groups=self._groups, proof_sample="all")
        assert not result["problems"]
        return {row["agent"]: row["files"][0] for row in result["results"]}


@pytest.mark.full(except_first=1)
@pytest.mark.parametrize("release", RELEASES, ids=lambda path: path.name)
def test_an_agent_of_a_release_answers_a_letter(home, release):
    fleet = home / "fleet"
    fleet.mkdir()
    subprocess.run(["tar", "--extract", "--file", release, "--directory", fleet], check=True)
    fleet.chmod(0o700)
    agents = [yaml.safe_load(path.read_text()) for path in sorted(fleet.glob("agent-?/agent.yml"))]
    groups = [{"name": "security-office", "threshold": 2, "agents": agents}]
    archive = Archive(story.Machine("controller", fleet, fleet / "vault.db"), groups)

    letter = archive.list_letters()["agent-1"]
    options = ["--dir", fleet / "agent-1", "--output", archive.inbox]
    result = run("answer", letter, *options, typed="public passphrase of agent-1")
    assert result.exit_code == 0, result.output
    assert archive.list_letters().keys() == {"agent-2", "agent-3"}


@pytest.fixture
def anna(home):
    """An agent whose keys are from openssl. The program's directory has only her certificates."""
    agent = story.make_agent(home / "pki", "anna", "RSA:2048", wrapping="RSA:2048")
    directory = home / "keyops/anna"
    directory.mkdir(parents=True)
    for certificate in agent.folder.glob("*.pem"):
        shutil.copy(certificate, directory)
    return agent


@pytest.fixture
def archive(home, anna):
    scene = story.Scene(home)
    scene.agents = [anna, story.make_agent(home / "pki", "ben", "EC:P-256")]
    host = scene.machine("mail1")
    scene.generate(host)
    scene.archive(host)
    return Archive(host, scene.groups())


def name_keys(locate) -> list[str]:
    options = []
    for kind in ("encryption", "signing", "wrapping"):
        options += ["--key", kind, str(locate(kind))]
    return options


def test_key_files_from_other_tools_are_named_once(home, anna, archive, monkeypatch):
    answer = ["answer", archive.list_letters()["anna"], "--output", archive.inbox]
    remedy = " ".join(["keyops-agent check", *name_keys(lambda _kind: "LOCATION")])
    assert remedy in run(*answer).output

    monkeypatch.chdir(anna.folder)
    assert remedy in run("check", "--key", "signing", "signing.key").output
    assert run("check", *name_keys(lambda kind: f"{kind}.key")).exit_code == 0
    monkeypatch.chdir(home)
    assert run(*answer).exit_code == 0
    assert archive.list_letters().keys() == {"ben"}
    assert not list(home.glob("keyops/anna/*.key"))


def test_an_agent_without_a_directory_is_told_where_to_save_certificates(home):
    result = run("check", "--key", "encryption", "dec.key", "--key", "signing", "sig.key")
    assert result.exit_code == 1
    assert f"encryption.pem and signing.pem in {home}/keyops/NAME" in result.output


def test_enrolling_again_remembers_the_named_keys_too(anna):
    options = name_keys(lambda kind: anna.folder / f"{kind}.key")
    assert run("enrol", "anna", *options, "--key", "post_quantum", "").exit_code == 0
    assert run("check").exit_code == 0


def test_keys_on_a_card_from_other_tools_are_named_once(home, anna, archive):
    anna.take_card()

    def run_with_card(*arguments):
        command = [CHECKOUT / "tests/tools/keyops-agent", *arguments]
        configuration = str(anna.card.folder / "softhsm2.conf")
        environment = {"HOME": str(home), "PATH": "/usr/bin:/bin", "SOFTHSM2_CONF": configuration}
        subprocess.run(command, input=anna.card.pins["pin"] + "\n", env=environment, text=True, check=True)

    run_with_card("check", *name_keys(lambda kind: f"pkcs11:token=card;object={kind}?module-path={tokens.SOFTHSM}"))
    run_with_card("answer", archive.list_letters()["anna"], "--output", archive.inbox)
    assert archive.list_letters().keys() == {"ben"}


@pytest.mark.parametrize(
    ("kind", "file_name", "message"),
    [
        ("encryption", "wrapping.key", "do not match the certificates"),
        ("signing", "missing.key", "signing key cannot be used"),
        ("post_quantum", "signing.key", "first save that key's certificate"),
    ],
)
def test_a_wrong_location_is_not_remembered(home, anna, kind, file_name, message):
    options = name_keys(lambda name: anna.folder / f"{name}.key")
    result = run("check", *options, "--key", kind, anna.folder / file_name)
    assert result.exit_code == 1 and message in result.output
    assert not Path(home, "keyops/anna/places.yml").exists()
