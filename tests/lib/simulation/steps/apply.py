# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operators run ``apply``: at night, after edits, and after a key has vanished."""

from __future__ import annotations

import re
from dataclasses import replace

from simulation import hosts, obstacles
from simulation.checks.transition import require
from simulation.choices import Choices
from simulation.faults import Fault
from simulation.hosts import Host
from simulation.player.runs import Run, describe_scheduled_run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory
from simulation.steps.registry import step


@step("routine", weight=5)
def apply(simulation: Simulation, choices: Choices) -> None:
    """Apply the inventory, perhaps after some time has passed."""
    _ChosenRun(simulation, choices, choices.maybe("limit", simulation.world.hosts, 0.3)).run()


@step("routine", weight=5)
def edit_and_apply(simulation: Simulation, choices: Choices) -> None:
    """Make several edits on one host, and apply them in one run."""
    host, name = inventory.choose_item(simulation, choices)
    edits = [inventory.choose_edit(name, choices)]
    if choices.flag("add_name", 0.4):
        edits.append("names")
    has_room = len(host.items) < inventory.MAX_KEYS_PER_HOST
    new_name = choices.maybe("add", [other for other in hosts.KEY_NAMES if has_room and other not in host.items], 0.4)
    switched = choices.maybe("switch_to_ca", inventory.list_self_signed(host), 0.7)
    chosen = _ChosenRun(simulation, choices, None if choices.flag("everywhere", 0.4) else host)

    for edit in edits:
        inventory.make_edit(simulation, host, name, edit)
    if new_name:
        host.add_item(new_name)
    if switched:
        del host.items[switched]["issuer"]
    chosen.run()


@step("routine", weight=2)
def apply_when_overdue(simulation: Simulation, choices: Choices) -> None:
    """Apply, miss the runs until the certificates are overdue, and apply again while something else is broken."""
    request = choices.maybe_number("vault_down", 120, 0.3)
    fault = Fault("vault_down", request) if request else Fault("obstacle", choices.one("obstacle", obstacles.ALL))
    command = Run("apply", skips_roles=True)
    simulation.run(command)
    simulation.world.clock.advance(days=80)
    simulation.run(command, Manner(fault))


@step("routine", weight=1.5)
def lose_key_and_apply(simulation: Simulation, choices: Choices) -> None:
    """Delete a signing key's file by accident, apply, and perhaps apply again with ``lost: replace``."""
    host = choices.one("host", [host for host in simulation.world.hosts if _list_signing_files(host)])
    item = host.items[choices.one("item", _list_signing_files(host))]
    is_replaced = choices.flag("replace", 0.7)
    chosen = _ChosenRun(simulation, choices, host)

    host.delete_key(item["key"])
    chosen.run()
    if is_replaced and "lost" not in item:
        item["lost"] = "replace"
        simulation.run(chosen.command)
        del item["lost"]


@step("routine", weight=0.5)
def lose_uncertified_key(simulation: Simulation, choices: Choices) -> None:
    """Add a key without a certificate, as for DKIM. Lose it, replace it on request, and remove it again."""
    available = [host for host in simulation.world.hosts if host.is_reachable and not host.is_out_of_service]
    host = choices.one("host", [host for host in available if "dkim" not in host.items])
    item = {"key": str(host.keys_dir / "dkim.key"), "usage": "signature", "algorithm": "ec-p256"}
    command = Run("apply", limit=host.name)
    host.declare("dkim", item)
    if simulation.run(command).succeeded and host.has_key(item["key"]):
        host.delete_key(item["key"])
        is_reported = not simulation.run(command).succeeded
        require(is_reported and not host.has_key(item["key"]), "1: lost key replaced", f"{item['key']} on {host.name}")
        item["lost"] = "replace"
        simulation.run(command)
    item["state"] = "absent"
    if simulation.run(command).succeeded:
        del host.items["dkim"]


@step("routine", weight=0.5)
def drop_name_and_revoke(simulation: Simulation, choices: Choices) -> None:
    """Certify a further name, take it out of the item again, and run the command that ``apply`` then prints."""
    host = choices.one("host", [host for host in simulation.world.hosts if _list_signing_files(host)])
    name = choices.one("item", [name for name in _list_signing_files(host) if "request" in host.items[name]])
    command = Run("apply", limit=host.name)
    inventory.add_name(simulation, host, name)
    simulation.run(command)
    host.items[name]["request"]["subject_alt_name"].pop()
    outcome = simulation.run(command)
    if printed := re.search(r"keyops_unused_certificates=([0-9a-f,]+)", " ".join(outcome.warnings)):
        simulation.run(Run("compromise", {"keyops_unused_certificates": printed[1], "keyops_reason": "unused"}))


def _list_signing_files(host: Host) -> list[str]:
    items = host.list_present_items().items()
    names = [name for name, item in items if item["usage"] == "authentication" and name not in hosts.TOKEN_KEYS]
    return [name for name in names if host.has_key(host.items[name]["key"])]


class _ChosenRun:
    """The choices for one run of ``apply``, which a step makes before it changes the world."""

    def __init__(self, simulation: Simulation, choices: Choices, host: Host | None) -> None:
        self._simulation = simulation
        self._days = choices.maybe("days", [1, 25, 65, 85, 100], 0.5)
        calls_role = simulation.world.key_layout is not None and choices.flag("from_role", 0.5)
        has_own_list = calls_role and not choices.flag("passed_on", 0.5)
        limit = host.name if host else None
        is_job = not calls_role and choices.flag("batches", 0.3)
        variables = describe_scheduled_run(simulation.world.directory / "history.json") if is_job else {}
        self.command = Run("apply", variables, limit=limit, skips_roles=not calls_role, has_own_list=has_own_list)
        self._manner = Manner.choose(choices)

    def run(self) -> None:
        """Let the time pass, and run the command. Without a fault, a successful run is always repeated."""
        self._simulation.world.clock.advance(days=self._days or 0)
        self._simulation.run(self.command, replace(self._manner, is_repeated=self._manner.fault is None))
