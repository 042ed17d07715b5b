# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Exchange letters between the officer and the agents of a company.Company, with the real module and agent command."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

import company
from click.testing import CliRunner

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import spoken_code
from keyops_agent import cli, dialogue, directory


def code_of(agent) -> str:
    """Return the authentication code that an agent reads out to a colleague on the telephone."""
    return spoken_code.format_code(spoken_code.hash_agent(*directory.read(agent.folder).key_ids))


class Post:
    """The exchange of letters between the officer and the recovery agents.

    Attributes:
        extra: Further options of the recovery group ``office``.
        codes: The authentication codes that the officer and the requester read out, by the name in the prompt.
        said: The output of each run of the agent command.
        desk: The directory in which the agents write their replies.
    """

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
        """Run the module recovery_agents once, remember the officer's authentication code, and return the result."""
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
        """Return a person's authentication code: from ``codes``, or else of the current or former agent so named."""
        people = [self.firm.people[name] for name in (*self.firm.list_present(), *self.firm.people)]
        code = self.codes.get(caller)
        if code:
            return code
        agent = next(agent for agent in people if agent.name == caller)
        return code_of(agent)

    def answer(self, files, *arguments, as_agent=None):
        """Answer a letter as its addressee or ``as_agent``; return click's result, with the files in ``replies``."""
        own = [self.firm.people[as_agent]] if as_agent else self.firm.people.values()
        output = self.desk / str(len(self.said))
        output.mkdir()

        def ask(question, is_secret=False):
            dialogue.print_lines(f"{question}:")
            return self.call(question.removeprefix("Code from "))

        found = [directory.read(agent.folder) for agent in own]
        with (
            mock.patch.object(dialogue, "ask", ask),
            mock.patch.object(directory, "list_agent_directories", lambda _chosen: found),
        ):
            argv = ["answer", *map(str, files), "--output", str(output), *arguments]
            result = CliRunner().invoke(cli.main, argv, catch_exceptions=False)
        self.said.append(result.output)
        result.replies = sorted(output.iterdir())
        return result

    def deliver(self, replies: list[Path]) -> None:
        """Copy reply files into the officer's inbox."""
        for path in replies:
            shutil.copy(path, self.inbox / f"{path.parent.name}-{path.name}")

    def answer_all(self, result: dict) -> None:
        """Answer every letter in a result of ``run``, and deliver the replies."""
        for row in result["results"]:
            answered = self.answer(row["files"])
            assert answered.exit_code == 0, answered.output
            self.deliver(answered.replies)

    def converge(self, until: str | None = None) -> list[str]:
        """Exchange letters until the vault matches the inventory, or until a letter requests the step ``until``.

        Returns:
            For each round, its letters as ``agent:step``, separated by spaces.
        """
        rounds = []
        while True:
            result = self.run()
            if result["converged"] or any(row["step"] == until for row in result["results"]):
                return rounds
            assert result["results"] and len(rounds) < 20, result["lines"]
            rounds.append(" ".join(f"{row['agent']}:{row['step']}" for row in result["results"]))
            self.answer_all(result)

    def letter_for(self, name: str) -> list[str]:
        """Run the module once, and return the files of the only letter to an agent."""
        (row,) = (row for row in self.run()["results"] if row["agent"] == name)
        return row["files"]
