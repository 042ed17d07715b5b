# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The officer's rounds and the agents' answers for a company.Company: the real module and the real command."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

import company
from click.testing import CliRunner

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import spoken_code
from keyops_agent import cli, dialogue, directory


def code_of(agent) -> str:
    """What an agent says when a colleague calls."""
    return spoken_code.write(spoken_code.hash_agent(*directory.read(agent.folder).ids))


class Post:
    """``extra`` has further members of the group ``office``; ``codes`` what the officer and the requester say."""

    def __init__(self, firm: company.Company) -> None:
        self.firm = firm
        self.extra = {}
        self.codes = {}
        self.said = []
        letters = firm.path.parent / "letters"
        self.inbox = letters / "inbox"
        self.outbox = letters / "outbox"
        self.desk = firm.directory / "desk"
        self.desk.mkdir(exist_ok=True)

    def run(self, **options) -> dict:
        """One run of the officer."""
        groups = []
        for group in self.firm.groups():
            extra = self.extra if group["name"] == "office" else {}
            groups.append({**group, **extra})
        result = self.firm.controller.run("recovery_agents", recovery_groups=groups, **options)

        if result["codes"]:
            self.codes["the officer"] = next(iter(result["codes"].values()))
        else:
            self.codes.setdefault("the officer", None)
        return result

    def call(self, caller: str) -> str:
        """The code from somebody of today's inventory, or else from a former agent of that name."""
        people = [self.firm.people[name] for name in (*self.firm.list_present(), *self.firm.people)]
        code = self.codes.get(caller)
        if code:
            return code
        agent = next(agent for agent in people if agent.name == caller)
        return code_of(agent)

    def answer(self, files, *arguments, as_agent=None):
        """The addressee answers; returns click's result, with the files of the reply in ``replies``."""
        own = [self.firm.people[as_agent]] if as_agent else self.firm.people.values()
        output = self.desk / str(len(self.said))
        output.mkdir()

        def ask(question, is_secret=False):
            dialogue.say(f"{question}:")
            return self.call(question.removeprefix("Code from "))

        found = [directory.read(agent.folder) for agent in own]
        with mock.patch.object(dialogue, "ask", ask), mock.patch.object(directory, "list_own", lambda _chosen: found):
            argv = ["answer", *map(str, files), "--output", str(output), *arguments]
            result = CliRunner().invoke(cli.main, argv, catch_exceptions=False)
        self.said.append(result.output)
        result.replies = sorted(output.iterdir())
        return result

    def deliver(self, replies: list[Path]) -> None:
        for path in replies:
            shutil.copy(path, self.inbox / f"{path.parent.name}-{path.name}")

    def answer_all(self, result: dict) -> None:
        for row in result["results"]:
            answered = self.answer(row["files"])
            assert answered.exit_code == 0, answered.output
            self.deliver(answered.replies)

    def converge(self, until: str | None = None) -> list[str]:
        """Rounds until nobody is awaited, or until a step is asked for; returns who was asked what in each."""
        rounds = []
        while True:
            result = self.run()
            if result["converged"] or any(row["step"] == until for row in result["results"]):
                return rounds
            assert result["results"] and len(rounds) < 20, result["lines"]
            rounds.append(" ".join(f"{row['agent']}:{row['step']}" for row in result["results"]))
            self.answer_all(result)

    def letter_for(self, name: str) -> list[str]:
        (row,) = (row for row in self.run()["results"] if row["agent"] == name)
        return row["files"]
