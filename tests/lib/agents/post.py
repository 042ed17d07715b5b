# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Exchange letters between the officer and the agents of a company.Company, with the real module and agent command."""

from __future__ import annotations

import shutil
from pathlib import Path
from unittest import mock

from click.testing import CliRunner

from agents import company
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from keyops_agent import cli, dialogue, directory


def code_of(agent) -> str:
    """Return the 48-digit fingerprint of a recovery agent's keys, which colleagues verify by telephone."""
    return spoken_code.format_code(spoken_code.hash_agent(*directory.read(agent.folder).key_ids))


class Post:
    """The exchange of letters between the officer and the recovery agents.

    Attributes:
        extra: Further options of the recovery group ``office``.
        codes: The authentication codes that the officer and the requester read out, by the name in the prompt.
        printed_codes: All codes that the module has shown to the officer.
        outputs: The output of each run of the agent command.
        desk: The directory in which the agents write their replies.
    """

    def __init__(self, firm: company.Company) -> None:
        """Set up the inbox, outbox and reply directory for messages to and from a test company's recovery agents."""
        self.firm = firm
        self.extra = {}
        self.codes = {}
        self.printed_codes = set()
        self.outputs = []
        letters = firm.path.parent / "letters"
        self.inbox = letters / "inbox"
        self.outbox = letters / "outbox"
        self.desk = firm.directory / "desk"
        self.desk.mkdir(exist_ok=True)

    def run(self, **options) -> dict:
        """Run the module recovery_agents once, which writes task files for the agents, and return its result.

        The code that authenticates these files is remembered, so that simulated agents can enter it.
        """
        groups = []
        for group in self.firm.groups():
            extra = self.extra if group["name"] == "office" else {}
            groups.append({**group, **extra})
        result = self.firm.controller.run("recovery_agents", recovery_groups=groups, **options)

        if result["codes"]:
            self.printed_codes.update(result["codes"].values())
            self.codes["the officer"] = next(iter(result["codes"].values()))
        else:
            self.codes.setdefault("the officer", None)
        return result

    def call(self, caller: str) -> str:
        """Return the 48-digit code that the person ``caller`` reads out by telephone to authenticate their messages.

        A code that the test has stored for that person is preferred. Otherwise, it is the fingerprint of the keys of
        the current or former recovery agent of that name.
        """
        people = [self.firm.people[name] for name in (*self.firm.list_present(), *self.firm.people)]
        code = self.codes.get(caller)
        if code:
            return code
        agent = next(agent for agent in people if agent.name == caller)
        return code_of(agent)

    def answer(self, files, *arguments, as_agent=None):
        """Run ``keyops-agent answer`` on a letter (task files for a recovery agent), as its addressee or ``as_agent``.

        Returns:
            click's result, with the paths of the reply files in the attribute ``replies``.
        """
        own = [self.firm.people[as_agent]] if as_agent else self.firm.people.values()
        output = self.desk / str(len(self.outputs))
        output.mkdir()

        def ask(question, is_secret=False):
            """Stand in for the prompt "Code from NAME": print it, and return that person's authentication code."""
            dialogue.print_lines(f"{question}:")
            return self.call(question.removeprefix("Code from "))

        require_code = dialogue.require_code

        def choose_and_require_code(caller, digest):
            """Let an officer who has several codes read out the one for this letter, if it was printed."""
            code = spoken_code.format_code(digest)
            if caller == "the officer" and code in self.printed_codes:
                self.codes[caller] = code
            require_code(caller, digest)

        found = [directory.read(agent.folder) for agent in own]
        with (
            mock.patch.object(dialogue, "ask", ask),
            mock.patch.object(dialogue, "require_code", choose_and_require_code),
            mock.patch.object(directory, "list_agent_directories", lambda _chosen: found),
        ):
            argv = ["answer", *map(str, files), "--output", str(output), *arguments]
            result = CliRunner().invoke(cli.main, argv, catch_exceptions=False)
        self.outputs.append(result.output)
        result.replies = sorted(output.iterdir())
        return result

    def deliver(self, replies: list[Path]) -> None:
        """Copy recovery agents' reply files into the inbox that the module recovery_agents reads."""
        for path in replies:
            shutil.copy(path, self.inbox / f"{path.parent.name}-{path.name}")

    def answer_all(self, result: dict) -> None:
        """Let the agents do every task that a result of the module recovery_agents lists, and deliver their replies."""
        for row in result["results"]:
            answered = self.answer(row["files"])
            assert answered.exit_code == 0, answered.output
            self.deliver(answered.replies)

    def converge(self, until: str | None = None) -> list[str]:
        """Repeat the module recovery_agents and let the agents do their tasks, until the vault matches the inventory.

        Stop earlier if an agent is asked to do the step ``until``.

        Returns:
            For each round, its tasks as ``agent:step``, separated by spaces.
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
        """Run the module recovery_agents once, and return the files of the only task that it has for this agent."""
        (row,) = (row for row in self.run()["results"] if row["agent"] == name)
        return row["files"]
