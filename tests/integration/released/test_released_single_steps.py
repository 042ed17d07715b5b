# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters finish what the agents' playbooks of 1.7.0 have left half done."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from plays import host_side

from keyops_agent import cli, dialogue

from .recordings import CODE, ONLY_1_7, Load, Recording

pytestmark = ONLY_1_7


class Agents:
    """The recorded agents at their terminals. They type the codes that the playbooks and the other agents show."""

    def __init__(self, old: Recording, monkeypatch: pytest.MonkeyPatch) -> None:
        self.old = old
        self.letters = old.directory / "vault/letters"
        self.officers_code = ""
        self.own_codes: dict[str, str] = {}
        monkeypatch.setattr(dialogue, "ask", self._type_answer)

    def _type_answer(self, question: str, is_secret: bool = False) -> str:
        if is_secret:
            return self.old.facts["passphrase"]
        caller = question.removeprefix("Code from ")
        if caller.startswith("the "):
            return self.officers_code
        return self.own_codes[caller]

    def run(self, name: str, *arguments: object) -> str:
        command = [*map(str, arguments), "--dir", str(self.old.directory / "agents" / name)]
        result = CliRunner().invoke(cli.main, command, catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return result.output

    def prepare(self) -> None:
        """Follow the page for agents: carl names the keys from his own tools, and each agent looks up their code."""
        directory = self.old.directory / "agents/carl"
        directory.mkdir(mode=0o700)
        options = []
        for kind in ("encryption", "signing"):
            key = Path(self.old.facts["own_keys"][f"keyops_agent_{kind}_key"])
            shutil.copy(key.with_suffix(".crt"), directory / f"{kind}.pem")
            options += ["--key", kind, key]
        self.run("carl", "check", *options)
        names = [path.name for path in self.old.directory.glob("agents/*")]
        self.own_codes = {name: CODE.search(self.run(name, "check"))[0] for name in names}

    def answer(self, name: str, screen: str) -> int:
        """Let an agent answer their letters of the run that has printed ``screen``, and return how many there were."""
        code = CODE.search(screen)
        self.officers_code = code[0] if code else ""
        letters = sorted(self.letters.glob(f"outbox/{name}-*.letter.txt"))
        for letter in letters:
            self.run(name, "answer", letter, "--output", self.letters / "inbox")
        return len(letters)


def read_private_keys(old: Recording) -> dict[Path, bytes]:
    paths = [*old.directory.glob("agents/*/*.key"), *old.directory.glob("own-tools/*.p8")]
    return {path: path.read_bytes() for path in paths}


def assert_message_decrypts(old: Recording) -> None:
    key = old.directory / "mail1/mail.key"
    plaintext = host_side.openssl("pkeyutl", "-decrypt", "-inkey", key, "-in", old.directory / "message.bin")
    assert plaintext == (old.directory / "message.txt").read_bytes()


def test_letters_finish_the_handover_and_the_successor_recovers_a_key(
    load: Load, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = load("single-steps-handover")
    recorded_keys = read_private_keys(old)
    agents = Agents(old, monkeypatch)
    agents.prepare()
    (group,) = old.facts["shared"]["keyops_recovery_groups"]
    group["agents"][0] = yaml.safe_load((old.directory / "agents/dora/agent.yml").read_text())

    for _round in range(8):
        outcome = old.try_play("agents")
        if outcome.succeeded:
            break
        assert not list(agents.letters.glob("outbox/anna-*")), "anna has handed over already"
        screen = f"{outcome.screen}\n{outcome.message}"
        assert sum(agents.answer(name, screen) for name in ("ben", "carl", "dora")), screen
    assert outcome.succeeded, outcome.screen
    assert ", 0 not recoverable" in old.play("status").screen

    (old.directory / "mail1/mail.key").unlink()
    screen = old.play("request", keyops_host="mail1", keyops_reason="deleted").screen
    assert agents.answer("carl", screen) == agents.answer("dora", screen) == 1
    old.play("recover", keyops_host="mail1")
    assert_message_decrypts(old)
    assert read_private_keys(old) == recorded_keys


def test_recover_reads_the_pending_approvals(load: Load) -> None:
    old = load("single-steps-approval")
    old.play("recover", keyops_host="mail1", keyops_agent_files=str(old.directory / "agent-files"))
    assert_message_decrypts(old)
