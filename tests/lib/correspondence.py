# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""People at their terminals: an officer who repeats the playbook ``agents``, and agents with the installed wheel."""

from __future__ import annotations

import contextlib
import json
import os
import pty
import re
import select
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

#: Made by ``make agent``, in an environment without Ansible.
COMMAND = Path(__file__).resolve().parents[2] / ".build/venv-agent/bin/keyops-agent"
CODE = r"(?:\d{6} ){7}\d{6}"
_PROMPT = re.compile(rb"(Code from .*|Passphrase of .*|New passphrase.*|PIN of .*): $")


@dataclass
class Session:
    """What a command showed, and its seconds of CPU and megabytes."""

    text: str
    cpu: float
    memory: float


def type_into(command: list, reply: Callable[[str], str], prompt: re.Pattern = _PROMPT) -> Session:
    """Run a command in a terminal and answer its prompts; it must succeed."""
    pid, terminal = pty.fork()
    if not pid:
        os.execvp(str(command[0]), list(map(str, command)))
    shown = b""
    answered = 0
    with contextlib.suppress(OSError):  # Linux reports the end of the output as an error
        while select.select([terminal], [], [], 900)[0] and (data := os.read(terminal, 65536)):
            shown += data
            if asked := prompt.search(shown, answered):
                answered = len(shown)
                os.write(terminal, f"{reply(asked[1].decode())}\n".encode())
    status, usage = os.wait4(pid, 0)[1:]
    os.close(terminal)
    assert status == 0, shown.decode()
    return Session(shown.decode().replace("\r\n", "\n"), usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


@dataclass
class Office:
    """``people`` has each agent's directory, with the files ``passphrase`` and, for a card, ``pin``."""

    inventory: list[str]
    people: Path
    codes: dict[str, str] = field(default_factory=dict)
    runs: list[str] = field(default_factory=list)
    answers: list[Session] = field(default_factory=list)

    def play(self, playbook: str, *words: str) -> subprocess.CompletedProcess[str]:
        command = [
            "ansible-playbook",
            *(f"--inventory={path}" for path in self.inventory),
            f"keyops.lifecycle.{playbook}",
        ]
        environment = {**os.environ, "ANSIBLE_CALLBACK_RESULT_FORMAT": "json", "ANSIBLE_FORCE_COLOR": "0"}
        done = subprocess.run([*command, *words], capture_output=True, text=True, check=False, env=environment)
        self.runs.append(done.stdout + done.stderr)
        return done

    def act(self, name: str, *words: object) -> Session:
        def reply(question: str) -> str:
            if question.startswith("Code from "):
                return self.call(question.removeprefix("Code from "))
            return (self.people / name / ("pin" if "PIN" in question else "passphrase")).read_text().strip()

        return type_into([COMMAND, *words, "--dir", self.people / name], reply)

    def call(self, name: str) -> str:
        if name not in self.codes:
            self.codes[name] = re.findall(CODE, self.act(name, "check").text)[0]
        return self.codes[name]

    def converge(self) -> None:
        """Everybody who is asked answers."""
        for _round in range(12):
            done = self.play("agents")
            if done.returncode == 0:
                return
            shown = re.search(r'"msg": (\[\n.*?\n +\])', done.stdout, re.DOTALL)
            lines = "\n".join(json.loads(shown[1])) if shown else ""
            asked = re.findall(r"^(\w+) is asked to .*(?:\n  sen[dt]: (.*))?", lines, re.MULTILINE)
            assert asked, self.runs[-1]
            self.codes["the officer"] = "".join(re.findall(CODE, lines)[:1])
            for name, path in asked:
                self.answer(name, path)
        raise AssertionError(self.runs[-1])

    def answer(self, name: str, path: str) -> None:
        letter = shutil.copy(path, self.people / name / "saved.eml") if path else self.act(name, "answer").text[:12]
        self.answers.append(self.act(name, "answer", letter))
        text = self.answers[-1].text
        assert text.count("\n") <= 20 and (self.people / name / "passphrase").read_text().strip() not in text, text
        for reply in re.findall(r"Send to the officer: (.*)", text):
            shutil.move(reply, Path(path).parents[1] / "inbox")
