# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Simulate an officer who repeats the playbook ``agents``, and agents who use the installed ``keyops-agent``."""

from __future__ import annotations

import contextlib
import os
import pty
import re
import select
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

#: Installed by ``make agent`` in an environment without Ansible.
COMMAND = Path(__file__).resolve().parents[3] / ".build/venv-agent/bin/keyops-agent"
CODE = r"(?:\d{6} ){7}\d{6}"
_PROMPT = re.compile(rb"(Code from .*|Passphrase of .*|New passphrase.*|PIN of .*): $")


@dataclass
class Session:
    """The output of a command, its CPU time in seconds, and its peak memory in megabytes."""

    text: str
    cpu: float
    memory: float


def type_into(command: list, reply: Callable[[str], str], prompt: re.Pattern = _PROMPT) -> Session:
    """Run a command in a pseudo-terminal, answer its prompts with ``reply``, and assert that it succeeds."""
    pid, terminal = pty.fork()
    if not pid:
        os.execvp(str(command[0]), list(map(str, command)))

    output = b""
    answered_offset = 0
    with contextlib.suppress(OSError):  # Linux reports the end of the output as an error
        while select.select([terminal], [], [], 900)[0]:
            data = os.read(terminal, 65536)
            if not data:
                break
            output += data
            question = prompt.search(output, answered_offset)
            if question:
                answered_offset = len(output)
                answer = reply(question[1].decode())
                os.write(terminal, f"{answer}\n".encode())

    _pid, status, usage = os.wait4(pid, 0)
    os.close(terminal)
    assert status == 0, output.decode()
    return Session(output.decode().replace("\r\n", "\n"), usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)


@dataclass
class Office:
    """An officer and the recovery agents with whom the officer corresponds.

    Attributes:
        inventory: The paths of the Ansible inventories.
        people: The parent of the agents' directories. Each has the file ``passphrase`` and, for a card, ``pin``.
        codes: By person, the code that authenticates their letters.
        runs: The output of each playbook run.
        answers: The session in which each letter was answered.
    """

    inventory: list[str]
    people: Path
    codes: dict[str, str] = field(default_factory=dict)
    runs: list[str] = field(default_factory=list)
    answers: list[Session] = field(default_factory=list)

    def play(self, playbook: str, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run a playbook of the collection with additional command line arguments, and record its output."""
        inventories = [f"--inventory={path}" for path in self.inventory]
        command = ["ansible-playbook", *inventories, f"keyops.lifecycle.{playbook}", *arguments]
        environment = {**os.environ, "ANSIBLE_CALLBACK_RESULT_FORMAT": "json", "ANSIBLE_FORCE_COLOR": "0"}
        done = subprocess.run(command, capture_output=True, text=True, check=False, env=environment)
        self.runs.append(done.stdout + done.stderr)
        return done

    def act(self, name: str, *arguments: object) -> Session:
        """Run ``keyops-agent`` as the named agent, and enter codes, passphrases and PINs when prompted."""

        def reply(question: str) -> str:
            """Return the agent's answer to a prompt: the named person's authentication code, a PIN or a passphrase."""
            if question.startswith("Code from "):
                return self.call(question.removeprefix("Code from "))
            secret_file = "pin" if "PIN" in question else "passphrase"
            return (self.people / name / secret_file).read_text().strip()

        return type_into([COMMAND, *arguments, "--dir", self.people / name], reply)

    def call(self, name: str) -> str:
        """Return the 48-digit code that a person reads out by telephone to authenticate their messages."""
        if name not in self.codes:
            self.codes[name] = re.findall(CODE, self.act(name, "check").text)[0]
        return self.codes[name]

    def converge(self) -> None:
        """Run the playbook that manages the recovery agents until it succeeds, which means that no task is pending.

        Between the runs, each simulated agent does the task that the playbook has sent them, and returns a reply.
        """
        for _round in range(12):
            done = self.play("agents")
            if done.returncode == 0:
                return

            pending = re.findall(r"^(\w+) is asked to .*(?:\n  sen[dt]: (.*))?", done.stdout, re.MULTILINE)
            assert pending, self.runs[-1]
            self.codes["the officer"] = "".join(re.findall(CODE, done.stdout)[:1])
            for name, path in pending:
                self.answer(name, path)
        raise AssertionError(self.runs[-1])

    def answer(self, name: str, path: str) -> None:
        """Let a recovery agent answer a letter (a task file), and move the replies to the playbook's inbox.

        Without a path, the agent answers the first letter that ``keyops-agent answer`` lists.
        """
        if path:
            letter = shutil.copy(path, self.people / name / "saved.eml")
        else:
            listing = self.act(name, "answer").text
            letter = listing[:12]
        self.answers.append(self.act(name, "answer", letter))

        text = self.answers[-1].text
        assert text.count("\n") <= 20 and (self.people / name / "passphrase").read_text().strip() not in text, text
        for reply in re.findall(r"Send to the officer: (.*)", text):
            shutil.move(reply, Path(path).parents[1] / "inbox")
