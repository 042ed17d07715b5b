# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the rows of a table "what is left, and the exit status" (tests/unit/simulation/exit_statuses/).

A table builds its fleet once. Each row gets the same files, inventory and time, leaves one thing undone, and runs the
playbook. It leaves only one, so that no second cause of failure hides the loss of the first.
"""

from __future__ import annotations

import contextlib
import copy
import os
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from unittest import mock

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import open_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.sqlite import SqliteVault
from simulation import history, pki, speedups
from simulation.clock import Clock
from simulation.player import playbooks
from simulation.player.runs import Outcome, Run
from simulation.world import World

#: In a table, the exit status 0. A row that fails has a part of the error's message instead.
PASSES = None


class Fleet:
    """One row's fleet.

    Attributes:
        world: It is shared by all rows, so a row changes only its files.
        site: The row's own inventory.
        variables: The extra variables of each run.
    """

    def __init__(self, world: World, clock: Clock) -> None:
        """Start with the world's inventory."""
        self.world = world
        self.clock = clock
        site = world.build_site()
        self.site = replace(site, shared=copy.deepcopy(site.shared), hosts=copy.deepcopy(site.hosts))
        self.site.use_clock_of = clock.use_machine
        self.variables: dict = {}
        self.check_mode = False

    def get_item(self, host: str, name: str) -> dict:
        """Return the item of the key file with this name."""
        return next(item for item in self.site.hosts[host]["keyops_keys"] if Path(item["key"]).stem == name)

    def play(self, playbook: str, limit: str | None = None, **variables: object) -> Outcome:
        """Run a playbook."""
        self.clock.advance(minutes=1)
        return playbooks.play(
            self.site, Run(playbook, {**self.variables, **variables}, limit, check_mode=self.check_mode)
        )

    def succeed(self, playbook: str, **variables: object) -> Outcome:
        """Run a playbook that prepares a row."""
        outcome = self.play(playbook, **variables)
        assert outcome.succeeded, outcome.message
        return outcome


Step = Callable[[Fleet], None]


class Table:
    """The prepared fleet of a playbook's table."""

    def __init__(self, playbook: str, world: World, backup: Path) -> None:
        """Save the world's files."""
        self._playbook = playbook
        self._world = world
        self._backup = backup
        if playbook == "retire_host":
            world.prove_once()
        shutil.copytree(world.directory, backup, symlinks=True)

    @contextlib.contextmanager
    def restore(self) -> Iterator[Fleet]:
        """Provide the fleet as it was prepared."""
        shutil.rmtree(self._world.directory)
        shutil.copytree(self._backup, self._world.directory, symlinks=True)
        clock = copy.deepcopy(self._world.clock)
        with _simulate(clock), mock.patch.dict(os.environ, self._world.build_environment()):
            yield Fleet(self._world, clock)

    def check(self, steps: list[Step], error: str | None) -> None:
        """Take the steps on the prepared fleet, run the playbook, and compare its end with the row's."""
        with self.restore() as fleet:
            for step in steps:
                step(fleet)
            outcome = fleet.play(self._playbook)

        assert outcome.succeeded == (error is PASSES), outcome.message or outcome.screen
        if error is not PASSES:
            assert error in outcome.message, outcome.message


@contextlib.contextmanager
def _simulate(clock: Clock) -> Iterator[None]:
    with clock.install(), speedups.install():
        yield


@contextlib.contextmanager
def prepare(playbook: str, build: Callable[[World], None]) -> Iterator[Table]:
    """Provide a playbook's table, whose fleet ``build`` sets up."""
    with history.create_directory() as directory:
        clock = Clock()
        (directory / "world").mkdir()
        with _simulate(clock):
            world = World(directory / "world", clock)
            with mock.patch.dict(os.environ, world.build_environment()):
                build(world)
        yield Table(playbook, world, directory / "backup")


def run(world: World, playbook: str, **variables: object) -> None:
    """Run a playbook that prepares a table, and let the services use the new keys."""
    Fleet(world, world.clock).succeed(playbook, **variables)
    for host in world.list_all_hosts():
        host.configure_services()


def trust_root(world: World) -> None:
    """List the root of the world's CA, which ``ca_file`` and ``crl_file`` require."""
    world.variables["keyops_trusted_roots"] = [world.authority.root.public_bytes(pki.PEM).decode()]


def for_each_row(rows: dict[str, tuple[list[Step], str | None]]) -> pytest.MarkDecorator:
    """Give a test the parameters ``steps`` and ``error`` of each row."""
    return pytest.mark.parametrize(("steps", "error"), rows.values(), ids=rows)


def set_variables(**variables: object) -> Step:
    """Return the step that passes extra variables."""
    return lambda fleet: fleet.variables.update(variables)


def change_item(host: str, name: str, **options: object) -> Step:
    """Return the step that sets options of an item."""
    return lambda fleet: fleet.get_item(host, name).update(options)


def delete_file(host: str, name: str) -> Step:
    """Return the step that deletes a file in a host's directory of keys."""
    return lambda fleet: (fleet.world.find_host(host).keys_dir / name).unlink()


def damage_file(host: str, name: str) -> Step:
    """Return the step that overwrites a file in a host's directory of keys."""

    def damage(fleet: Fleet) -> None:
        (fleet.world.find_host(host).keys_dir / name).write_text("damaged")

    return damage


def break_service(host: str, service: str) -> Step:
    """Return the step after which each reload and restart of a service fails."""
    return lambda fleet: fleet.world.find_host(host).set_service_fault(service, "fails")


def switch_off(host: str) -> Step:
    """Return the step that makes a host unreachable."""

    def add(fleet: Fleet) -> None:
        fleet.site.unreachable |= {host}

    return add


def wait(days: int) -> Step:
    """Return the step that lets time pass."""
    return lambda fleet: fleet.clock.advance(days=days)


def prove(fleet: Fleet) -> None:
    """Have all agents prove their keys."""
    for agent in fleet.world.office.list_current():
        agent.files.prove(fleet.world.vault_path)


def hold_request(fleet: Fleet, host: str, key_id: str) -> None:
    """Note that a CA holds request 7 of a host for a key."""
    finding = open_requests.Finding("/etc/ssl/held.pem", key_id, order="0" * 64, reference="7", is_answered=False)
    with SqliteVault(fleet.site.shared["keyops_vault"]["path"]) as vault:
        open_requests.record(vault, host, [finding])


def remove_declarations(fleet: Fleet) -> None:
    """Remove ``keyops_keys`` from all hosts."""
    for variables in fleet.site.hosts.values():
        variables.pop("keyops_keys", None)


def use_check_mode(fleet: Fleet) -> None:
    """Pass ``--check``."""
    fleet.check_mode = True


def misspell_variable(fleet: Fleet) -> None:
    """Make a mistake in the inventory."""
    fleet.site.shared["keyops_rotate_ahaed"] = "30d"
