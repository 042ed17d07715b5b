# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""One history in progress: run playbooks on the world, keep the ledger, and check the promises."""

from __future__ import annotations

import contextlib
import json
import os
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from unittest import mock

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages
from simulation import checks, faults, knowledge, locations, obstacles, order_book, pki, speedups
from simulation.checks import repetition
from simulation.checks.messages import StatusCheck
from simulation.checks.transition import Transition
from simulation.choices import Choices
from simulation.clock import CONTROLLER, Clock
from simulation.faults import Fault
from simulation.hosts import TOKEN_DECRYPTION_KEY, Host
from simulation.ledger import Key, Ledger
from simulation.player.runs import Outcome, Run
from simulation.world import World


@dataclass(frozen=True)
class Manner:
    """How an operator's run goes.

    Attributes:
        is_previewed: The operator first runs it with ``--check``.
        is_repeated: The operator runs it again if it succeeds.
    """

    fault: Fault | None = None
    is_previewed: bool = False
    is_repeated: bool = False

    @classmethod
    def choose(cls, choices: Choices, max_kill: int = 140) -> Manner:
        """Choose at most one of the faults, or else whether to preview and repeat the run."""
        counted = (
            ("kill", max_kill, 0.16),
            ("full_disk", 60, 0.05),
            ("second_run", 16, 0.05),
            ("vault_down", 150, 0.04),
        )
        for kind, maximum, probability in counted:
            number = choices.maybe_number(kind, maximum, probability)
            if number:
                return cls(Fault(kind, number))
        named = (("typo", faults.TYPOS, 0.07), ("outage", faults.OUTAGES, 0.1), ("obstacle", obstacles.ALL, 0.06))
        for kind, details, probability in named:
            detail = choices.maybe(kind, details, probability)
            if detail:
                return cls(Fault(kind, detail))
        return cls(None, choices.flag("preview", 0.15), choices.flag("repeat", 0.15))


class Simulation:
    """What the steps act on.

    Attributes:
        state: The world after the last step or run.
        counts: How often each step, run, fault and check was exercised.
        notes: What the people remember between steps, by subject, such as backups and open decisions.
        unfinished: By subject, each procedure that an operator has begun and must repeat until it succeeds.
        last: The last real run.
        habit: Whether the operators preview or repeat every run that has no fault.
        owes_first_proofs: Whether the agents will prove unasked after the next run that leaves an archived key.
    """

    def __init__(self, directory: Path, clock: Clock, play: faults.Play, trace: Callable[[str], None]) -> None:
        """Create a world in an empty directory. ``play`` runs a playbook, and ``trace`` gets a line about each run."""
        self.world = World(directory, clock)
        self.ledger = Ledger(self.world)
        self.state = self.ledger.observe()
        self.counts: Counter[str] = Counter()
        self.notes: dict[str, list] = {}
        self.unfinished: dict[str, Run] = {}
        self.last: Transition | None = None
        self.habit = Manner()
        self.owes_first_proofs = True
        self.trace = trace
        self._play = play
        self._status_check = StatusCheck(self.world, self.ledger)

    def run(self, run: Run, manner: Manner | None = None) -> Outcome:
        """Run a playbook in the given manner, and check all promises after each run that this takes."""
        manner = manner or Manner()
        is_previewed = manner.is_previewed or (self.habit.is_previewed and not manner.fault)
        is_repeated = manner.is_repeated or (self.habit.is_repeated and not manner.fault)
        self.settle()
        predicted = self._run_once(replace(run, check_mode=True), None) if is_previewed else None
        real = self._run_once(run, manner.fault)
        if predicted:
            self.counts.update(repetition.check_prediction(predicted, real))
        if is_repeated and real.outcome.succeeded and repetition.is_repeatable(real):
            self.counts.update(repetition.check_repetition(self._run_once(run, None)))

        self.last = real
        self._add_first_proofs()
        if real.is_success_of(run.playbook):
            self.unfinished = {subject: begun for subject, begun in self.unfinished.items() if begun != run}
        if real.is_success_of("retire_host") and not run.variables.get("keyops_rebuilt"):
            self.world.hosts = [host for host in self.world.hosts if host.name not in run.list_named_hosts()]
        return real.outcome

    def _add_first_proofs(self) -> None:
        """Let the first agents prove once, as soon as a key is archived. Later agents prove only by letter."""
        if self.owes_first_proofs and self.list_archived_keys():
            self.owes_first_proofs = False
            self.world.prove_once()
            self.state = self.ledger.observe()

    def settle(self) -> None:
        """Let a moment pass, in which services are configured and people encrypt to the installed certificates."""
        self.world.clock.advance(minutes=1)
        for host in self.world.list_all_hosts():
            host.configure_services()
        self.state = self.ledger.observe()

    def check_status(self) -> None:
        """Compare the status with what can really be recovered now."""
        self.counts.update(self._status_check.run(self.state))

    def _run_once(self, run: Run, fault: Fault | None) -> Transition:
        before = self.state
        self._record_accepted_losses()
        self._record_orders(run)
        self._record_last_days(run)
        if "keyops_accept_rollback" in run.variables and not run.check_mode:
            self.ledger.forgotten_holds.clear()
        with mock.patch.dict(os.environ, self.world.build_environment()), order_book.record() as orders:
            if fault:
                outcome = fault.play(self._play, self.world, run)
            else:
                outcome = self._play(self.world.build_site(), run)
        for host in self.world.hosts:
            for name in host.manager.list_names():
                host.manager.finish_exit(name)
        self.state = self.ledger.observe_run()

        result = "is killed" if outcome.was_killed else "succeeds" if outcome.succeeded else "fails"
        self.trace(f"{run} {result}{': ' if outcome.failures else ''}{outcome.message}")
        if not run.check_mode:
            self.counts[f"run: {run.playbook} {result}"] += 1
        if fault:
            self.counts[f"fault: {fault.kind} {'strikes' if fault.has_struck else 'comes too late'}"] += 1

        step = Transition(self.world, self.ledger, run, fault, outcome, before, self.state, tuple(orders))
        for check in checks.ALL:
            if check in checks.NEED_TRUE_TIME and CONTROLLER in self.world.clock.errors:
                continue
            cases = list(check(step))
            self.counts.update(cases)
            self.counts[f"check: {check.__name__}"] += bool(cases)
        knowledge.record(step)
        return step

    def _record_orders(self, run: Run) -> None:
        """Record the keys that a command or an item asks to change. A later run may finish that."""
        if run.check_mode:
            return
        named = run.variables.get("keyops_rotate_key_ids", ())
        named = tuple(named.split(",") if isinstance(named, str) else named)
        for host in self.world.hosts:
            is_for_all = "keyops_rotate_before" in run.variables and run.limit in (None, host.name)
            exports = host.variables.get("keyops_exports", ()) if run.playbook == "deliver" else ()
            delivered = [entry["key"] for export in exports for entry in export["keys"]]
            for item in host.items.values():
                key = self.state.find_key(item["key"])
                if key:
                    is_selected = is_for_all or key.key_id.startswith(named) or item["key"] in delivered
                    key.is_change_ordered |= is_selected or _asks_for_another_key(item, key)

    def _record_last_days(self, run: Run) -> None:
        if run.playbook == "people" and not run.check_mode:
            for employee in self.world.staff.list_rows():
                employee.may_have_left |= employee.has_left(self.world.clock.now())

    def _record_accepted_losses(self) -> None:
        """Record the losses that items accept: of all their keys, or with ``old_keys`` of their predecessors."""
        for host in self.world.hosts:
            paths = tuple(
                locations.get_name(item["key"]) for item in host.items.values() if item.get("destroy_unarchived")
            )
            for copy in self.state.copies:
                copy.key.is_loss_accepted |= locations.get_name(copy.path).startswith(paths)

            paths = tuple(
                locations.get_name(item["key"]) for item in host.items.values() if item.get("old_keys") == "expendable"
            )
            for copy in self.state.copies:
                name = locations.get_name(copy.path)
                is_predecessor = name.startswith(paths) and name.endswith(copy.key.key_id[:16])
                copy.key.is_loss_accepted |= is_predecessor

    def list_declared_keys(self) -> list[Key]:
        """Return the keys that are at the paths of the inventory's items, in the order of their creation."""
        paths = set()
        for host in self.world.hosts:
            paths.update(item["key"] for item in host.list_present_items().values())
        declared = {copy.key for copy in self.state.copies if copy.path in paths}
        return [key for key in self.ledger.keys.values() if key in declared]

    def lacks_decryption_key(self, host: Host) -> bool:
        """Return whether one of a host's decryption keys is missing."""
        items = host.list_present_items()
        names = items.keys() & {"mail", "backup", "sops", TOKEN_DECRYPTION_KEY}
        return any(items[name]["key"] not in self.state.files for name in names)

    def list_archived_keys(self) -> list[Key]:
        """Return the keys that have a sealed key in the vault, in the order of their creation."""
        return [key for key in self.ledger.keys.values() if self.state.vault.is_archived(key.key_id)]

    def read_last_id(self, name: str) -> str:
        """Return the ID that a playbook has last printed, such as ``request_id``, from the controller's ID file."""
        path = Path(self.world.build_environment()["XDG_STATE_HOME"], "keyops-controller/ids.jsonl")
        entries = [json.loads(line) for line in path.read_text().splitlines()]
        return next(entry[name] for entry in reversed(entries) if name in entry)


def _asks_for_another_key(item: dict, key: Key) -> bool:
    algorithm = pki.name_algorithm(key.private_key)
    is_replaced = item.get("reuse_key") is False or item.get("regenerate") == "always"
    return is_replaced or item.get("state") == "absent" or item.get("algorithm", algorithm) != algorithm


@contextlib.contextmanager
def start(directory: Path, clock: Clock, play: faults.Play, trace: Callable[[str], None]) -> Iterator[Simulation]:
    """Provide a simulation whose clock the product uses."""
    # The checks and steps also call the product outside any task, which would otherwise collect the messages.
    with clock.install(), speedups.install(), messages.collect():
        yield Simulation(directory, clock, play, trace)
