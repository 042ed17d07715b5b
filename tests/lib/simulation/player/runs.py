# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The input and the outcome of one run of a playbook."""

from __future__ import annotations

import contextlib
import json
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path


@dataclass(frozen=True)
class Run:
    """A command line of ``ansible-playbook``.

    Attributes:
        skips_roles: Where a team's role declares keys, ``provision`` stands for the team's playbook, which calls that
            role and then imports the collection's. ``apply`` stands for a play in which the role calls ``apply``. With
            this, both are the collection's playbook alone.
        has_own_list: The role passes its own list, which the inventory lacks during this run.
    """

    playbook: str
    variables: dict = field(default_factory=dict)
    limit: str | None = None
    check_mode: bool = False
    skips_roles: bool = False
    has_own_list: bool = False

    @property
    def calls_roles(self) -> bool:
        """Whether the run calls the team's role, if there is one."""
        return self.includes("provision") and not self.skips_roles

    def includes(self, *playbooks: str) -> bool:
        """Return whether the run does the work of one of these playbooks, and so must keep that one's promises."""
        parts = ("provision", "rotate") if self.playbook == "apply" else ()
        return any(name in playbooks for name in (self.playbook, *parts))

    def list_named_hosts(self) -> list[str]:
        """Return the names in ``keyops_host``."""
        names = self.variables["keyops_host"]
        return names.split(",") if isinstance(names, str) else names

    def __str__(self) -> str:
        """Return the command as an operator would type it."""
        words = [f"keyops.lifecycle.{self.playbook}" if self.skips_roles else self.playbook]
        if self.variables:
            words.append(f"-e '{json.dumps(self.variables)}'")
        if self.limit:
            words.append(f"--limit {self.limit}")
        if self.check_mode:
            words.append("--check")
        return " ".join(words)


def describe_scheduled_run(history_file: Path, time_limit: float = 86400) -> dict:
    """Return the variable with which the runner of a scheduled job starts a playbook."""
    run = {"time_limit": time_limit, "start": time.monotonic(), "history_file": str(history_file)}
    return {"__keyops_scheduled": run}


@dataclass
class Site:
    """Everything that a playbook reaches.

    Attributes:
        inventory: The path of the inventory, which need not exist.
        shared: The variables of the group ``all``.
        hosts: By host name, the host's own variables.
        unreachable: The names of the hosts that do not answer.
        before_call: Called before a module starts on a host.
        token_environments: By the name of each host that has a token, the variables with which SoftHSM finds it.
        token_libraries: The paths under which the hosts load SoftHSM, or another library.
        use_clock_of: Shows the product the clock of the named host while a module runs there.
        key_lists: By host, the list that has each item of its ``keyops_keys``, if they are to be distributed.
        has_own_list: Whether the role passes its own list, which the inventory lacks during every run.
        records_groups: Whether an officer records a changed recovery group before a key is sealed to it.
        fetch: Returns what the controller gets at a URL, or None for no answer. It takes the place of the network.
    """

    inventory: Path
    shared: dict
    hosts: dict[str, dict]
    unreachable: frozenset[str] = frozenset()
    before_call: Callable[[], None] = lambda: None
    token_environments: dict[str, dict[str, str]] = field(default_factory=dict)
    token_libraries: frozenset[str] = frozenset()
    use_clock_of: Callable[[str], contextlib.AbstractContextManager] = contextlib.nullcontext
    key_lists: dict[str, list[str]] = field(default_factory=dict)
    has_own_list: bool = False
    records_groups: bool = True
    fetch: Callable[[str], bytes | None] = lambda _url: None


@dataclass
class Outcome:
    """What the operator sees of a run.

    Attributes:
        changed: Whether a task has reported a change.
        allows_later_plays: Whether Ansible would go on with the plays of a playbook that has imported this one.
        failures: The results of the tasks that have ended the run for a host, and one for each problem.
        problems: What fails the run when Ansible ends, although no task has failed for it.
        remedies: The remedies that tasks have returned, each with the task's host in ``from``.
        output: The results of all tasks as text.
        screen: The part of it that is shown without ``-v``: messages and warnings.
        warnings: The warnings of all tasks.
        artifacts: The custom statistics, which AWX passes to the next job.
    """

    succeeded: bool = True
    changed: bool = False
    was_killed: bool = False
    allows_later_plays: bool = True
    failures: list[dict] = field(default_factory=list)
    problems: list = field(default_factory=list)
    remedies: list[dict] = field(default_factory=list)
    output: str = ""
    screen: str = ""
    warnings: list[str] = field(default_factory=list)
    artifacts: dict = field(default_factory=dict)

    @property
    def has_failed_task(self) -> bool:
        """Whether the run has left work undone. A problem fails the run only after all its tasks."""
        return len(self.failures) > len(self.problems) or not (self.succeeded or self.problems)

    @property
    def message(self) -> str:
        """The messages of all failures."""
        return " | ".join(str(failure.get("msg")) for failure in self.failures)
