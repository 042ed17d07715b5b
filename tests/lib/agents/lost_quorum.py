# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A company whose recovery agents are lost and replaced, with a clock that the test controls."""

from __future__ import annotations

import datetime
import shlex
from collections.abc import Iterable, Mapping
from pathlib import Path

import pytest
from key_files.made_keys import create_key_and_certificate
from plays import story

from agents import company
from agents.post import Post
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    records,
    retired_revisions,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

_NAMES = ("anna", "ben", "carl", "dora", "emil", "finn", "gina", "hugo", "nina", "otto")
_POST_QUANTUM_NAMES = ("pia", "quinn", "rosa", "sam")


def enrol(directory: Path) -> dict[str, story.Agent]:
    """Create test recovery agents (holders of secret shares) with long-lived certificates, and return them by name.

    Also create the signing key of the person who administers the agents.
    """
    people = {}
    for name in (*_NAMES, *_POST_QUANTUM_NAMES):
        own = directory / name
        own.mkdir(mode=0o700, parents=True)
        for kind, usage in (("encryption", "keyAgreement"), ("signing", "digitalSignature")):
            create_key_and_certificate(
                own / f"{kind}.key", own / f"{kind}.pem", f"{name} {kind}", "EC:P-256", usage, days=900
            )
        people[name] = story.Agent(name, own)
    for name in _POST_QUANTUM_NAMES:
        people[name].make_post_quantum_key()
    create_key_and_certificate(
        directory / "officer.key", directory / "officer.pem", "officer", "EC:P-256", "digitalSignature", 900
    )
    return people


class Clock:
    """A replacement for the collection's clock that changes only through ``advance``."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        """Replace the collection's clock with one that stands still, one day ahead of the real time."""
        # It starts ahead, so that certificates that the test creates later are already valid.
        self.now = times.now() + datetime.timedelta(days=1)
        monkeypatch.setattr(times, "now", lambda: self.now)

    def advance(self, days: int = 0, seconds: int = 0) -> None:
        """Move the clock forward."""
        self.now += datetime.timedelta(days=days, seconds=seconds)


class Firm(company.Company):
    """A company whose recovery agents can be reported as lost.

    Attributes:
        successors: By lost agent of the group ``office``, the agent who replaces them in the inventory.
    """

    def __init__(self, directory: Path, people: dict[str, story.Agent], escrow: bool = False) -> None:
        """Set up a test company whose recovery agents, taken from ``people``, can later be reported as lost.

        With ``escrow``, the agents of an external notary form a second recovery group.
        """
        super().__init__(directory, people, escrow)
        self.successors: dict[str, str] = {}

    def group(self, name: str) -> dict:
        """Return the named recovery group as an entry of ``recovery_groups``, with lost agents and their successors."""
        group = super().group(name)
        if name == "office" and self.successors:
            group["lost"] += list(self.successors)
            group["successors"] = dict(self.successors)
        return group

    def lose(self, **successors: str) -> None:
        """Report recovery agents as lost in the inventory, and replace them; each keyword is ``lost=successor``."""
        for lost, successor in successors.items():
            self.replace("office", lost, successor)
        self.lost -= successors.keys()
        self.successors.update(successors)

    def put_back(self) -> None:
        """Put the recovery agents who were reported as lost back into the inventory, in place of their successors."""
        for lost, successor in self.successors.items():
            self.replace("office", successor, lost)
        self.successors = {}

    def open(self) -> Vault:
        """Open the vault for writing."""
        return open_vault({"path": str(self.path)})

    def read_all(self) -> dict[str, bytes]:
        """Return the content of the key archive's records, secret shares, requests, votes and log events, by path."""
        prefixes = ("records/", "shares/", "destroyed/", "decisions/", "approvals/", "events/", "freezes/", "requests/")
        with self.open() as vault:
            paths = []
            for prefix in prefixes:
                paths.extend(vault.list(prefix))
            return vault.read(paths)

    def read_revisions(self, host: str = "mail1") -> list[Record]:
        """Return the valid revisions of the archive record of a host's key, oldest first."""
        key_id = self.key_ids[host]
        with self.open() as vault:
            return list(records.read_valid(vault, [key_id])[key_id])

    def count_shares(self, revision: Record) -> int:
        """Count the secret shares in the vault that belong to one revision of a key's archive record.

        A share counts whether or not it has post-quantum encryption.
        """
        with self.open() as vault:
            return len(stored_shares.find(vault, retired_revisions.list_share_paths([revision])))

    def count_first_shares(self, host: str = "mail1") -> int:
        """Count the secret shares in the vault that belong to the first revision of a host key's archive record."""
        return self.count_shares(self.read_revisions(host)[0])

    def list_events(self, action: str) -> list[dict]:
        """Assert that the vault's event log is intact, and return its events with this ``action``."""
        log = self.controller.run("lifecycle_log_info")
        assert log["valid"]
        return [event for event in log["events"] if event["action"] == action]

    def list_findings(self) -> set[str]:
        """Run the module fleet_audit, and return its finding IDs, except that for missing post-quantum encryption."""
        options = {"gathered": {}, "recovery_groups": self.groups(), "expiring_within": "1d", "weak_keys": "off"}
        audit = self.controller.run("fleet_audit", **options)["audit"]
        return {row["id"] for row in audit["findings"]} - {"KL036"}

    def sign_as_officer(self) -> dict[str, str]:
        """Return the module options ``signing_key`` and ``signing_certificate`` of the test company's administrator."""
        return {
            "signing_key": f"{self._officer}.key",
            "signing_certificate": Path(f"{self._officer}.pem").read_text(),
        }


class Officer(Post):
    """The officer, who runs the module recovery_agents and exchanges letters with the agents. Lost agents never reply.

    Attributes:
        options: Module options for every run.
        silent: Further agents who never reply.
        ignored_steps: The steps whose letters no agent answers.
    """

    def __init__(self, firm: Firm) -> None:
        """Simulate the administrator who sends tasks to a test company's recovery agents; at first, all may reply."""
        super().__init__(firm)
        self.options: dict[str, object] = {}
        self.silent: set[str] = set()
        self.ignored_steps: set[str] = set()

    def run(self, **options: object) -> dict:
        """Run the module recovery_agents, which writes task files for the agents, and return its result.

        ``options`` are further module options. The codes that authenticate the files are remembered, so that simulated
        agents can enter them.
        """
        return super().run(**{**self.options, **options})

    def reply(self, row: Mapping, *arguments: str) -> str:
        """Have a recovery agent answer a letter (a task file), deliver the reply, and return the output that they saw.

        ``row`` is the letter's entry in the results of the module recovery_agents. ``arguments`` go to
        ``keyops-agent answer``.
        """
        answered = self.answer(row["files"], *arguments)
        assert answered.exit_code == 0, answered.output
        self.deliver(answered.replies)
        return answered.output

    def find_letter(self, name: str, step: str = "decide") -> dict:
        """Run the module that writes task files for recovery agents, and return its result entry for one task.

        ``name`` is the agent, and ``step`` the kind of task; the default is a vote.
        """
        (row,) = (row for row in self.run()["results"] if (row["agent"], row["step"]) == (name, step))
        return row

    def keep_letter(self, name: str) -> dict:
        """Run the module recovery_agents, and return the result entry that asks the agent ``name`` to vote.

        The entry's files are copies, so that later runs do not remove them.
        """
        row = self.find_letter(name)
        copies = []
        for path in map(Path, row["files"]):
            copy = self.desk / path.name
            copy.write_bytes(path.read_bytes())
            copies.append(copy)
        return {**row, "files": copies}

    def settle(self) -> dict:
        """Alternately send the recovery agents their tasks and let them reply, until no available agent has a task.

        Return the last result of the module recovery_agents, which sends the tasks.
        """
        for _round in range(20):
            result = self.run()
            absent = self.silent | self.firm.lost | self.firm.successors.keys()
            rows = [row for row in result["results"] if row["agent"] not in absent]
            rows = [row for row in rows if row["step"] not in self.ignored_steps]
            if not rows:
                return result
            for row in rows:
                self.reply(row)
        raise AssertionError(result["lines"])

    def finish(self) -> dict:
        """Let the recovery agents do all tasks that they can, and assert that the vault then matches the inventory."""
        result = self.settle()
        assert result["converged"], result["lines"]
        return result


def join_lines(lines: Iterable[str]) -> str:
    """Return wrapped lines as one line."""
    return " ".join(" ".join(lines).split())


def list_commands(status: Mapping) -> list[list[str]]:
    """Return the commands that a result of the module archive_status recommends, each as playbook name and arguments.

    The playbook ``drill``, which only rehearses a key recovery, is omitted.
    """
    commands = []
    for step in status["next"]:
        argv = shlex.split(step["command"] or "")
        if not argv:
            continue
        playbook = argv[3]
        if playbook != "keyops.lifecycle.drill":
            commands.append([playbook.removeprefix("keyops.lifecycle."), *argv[4:]])
    return commands
