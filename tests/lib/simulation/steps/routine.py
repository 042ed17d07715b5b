# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The passing of time, and the playbooks that run all the time."""

from __future__ import annotations

import datetime

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from simulation.choices import Choices
from simulation.player.runs import Run, describe_scheduled_run
from simulation.runner import Manner, Simulation
from simulation.steps import backups
from simulation.steps.registry import step
from simulation.world import KEY_LAYOUTS


@step("start", weight=0)
def fleet(simulation: Simulation, choices: Choices) -> None:
    """Set up a web server and a mail server, provision them, and make a backup. Every history begins with this."""
    world = simulation.world
    world.is_ca_on_controller = not choices.flag("remote_ca", 0.3)
    if choices.flag("post_quantum", 0.25):
        world.use_post_quantum_keys()
    if choices.flag("short_retention", 0.5):
        world.variables["keyops_rotate_keep"] = "1d"
    simulation.habit = Manner(None, choices.flag("always_preview", 0.2), choices.flag("always_repeat", 0.1))
    web_server = world.add_host("www")
    mail_server = world.add_host("mail", "smtp")
    web_server.uses_short_form = mail_server.uses_short_form = choices.flag("short_form", 0.4)
    extra = choices.maybe("extra", ["api", "shop", "partner", "backup"], 0.4)
    if extra:
        web_server.add_item(extra)
    if choices.flag("reuse_keys", 0.25):
        for item in (*web_server.items.values(), *mail_server.items.values()):
            item["reuse_key"] = True
    clusters = {"www": (web_server, mail_server), "mail": (mail_server, web_server)}
    shared = choices.maybe("shared", list(clusters), 0.3)
    world.key_layout = choices.maybe("role", KEY_LAYOUTS, 0.8)

    simulation.run(Run("provision"))
    if shared:
        source, target = clusters[shared]
        target.copy_key(source, shared)
        simulation.run(Run("provision"))
    backups.back_up(simulation, choices)


@step("routine", weight=6)
def wait(simulation: Simulation, choices: Choices) -> None:
    """Let time pass, during which all scheduled jobs are missed."""
    simulation.world.clock.advance(days=choices.one("days", [0.2, 2, 15, 35, 65, 100, 200, 400]))


@step("routine", weight=6)
def scheduled_rotate(simulation: Simulation, choices: Choices) -> None:
    """Let time pass, and then run the scheduled rotation."""
    days = choices.one("days", [1, 25, 65, 70, 85])
    manner = Manner.choose(choices)
    simulation.world.clock.advance(days=days)
    variables = {}
    if choices.flag("batches", 0.5):
        variables = describe_scheduled_run(simulation.world.directory / "history.json")
    simulation.run(Run("rotate", variables), manner)


@step("routine", weight=6)
def rotate(simulation: Simulation, choices: Choices) -> None:
    """Rotate the keys that are due, one key, or all keys."""
    limit = _choose_limit(simulation, choices)
    variables = {}
    key = choices.maybe("key", list(simulation.list_declared_keys()), 0.3)
    if key:
        variables["keyops_rotate_key_ids"] = [key.key_id]
    elif choices.flag("all", 0.3):
        variables["keyops_rotate_before"] = times.format_time(simulation.world.clock.now())
    simulation.run(Run("rotate", variables, limit), Manner.choose(choices))


@step("routine", weight=3)
def renew_now(simulation: Simulation, choices: Choices) -> None:
    """Renew the certificates, perhaps while a host's clock is wrong. Repeat the command once if it fails."""
    world = simulation.world
    limit = _choose_limit(simulation, choices)
    slow_host = choices.maybe("slow_clock", [host.name for host in world.hosts], 0.2)
    manner = Manner.choose(choices)

    simulation.settle()
    time = times.format_time(world.clock.now())
    simulation.ledger.files_at_renewal[time] = simulation.state.files
    run = Run("rotate", {"keyops_renew_before": time}, limit)
    if slow_host:
        world.clock.errors[slow_host] = datetime.timedelta(minutes=-30)
    if not simulation.run(run, manner).succeeded:
        simulation.run(run)
    world.clock.errors.clear()


@step("routine", weight=7)
def provision(simulation: Simulation, choices: Choices) -> None:
    """Apply the inventory."""
    simulation.run(Run("provision", limit=_choose_limit(simulation, choices)), Manner.choose(choices))


@step("routine", weight=2)
def archive(simulation: Simulation, choices: Choices) -> None:
    """Archive the existing keys."""
    simulation.run(Run("archive", limit=_choose_limit(simulation, choices)), Manner.choose(choices))


@step("routine", weight=1)
def status(simulation: Simulation, _choices: Choices) -> None:
    """Show the status."""
    simulation.run(Run("status"))


@step("routine", weight=1)
def audit(simulation: Simulation, choices: Choices) -> None:
    """Audit the fleet, which may freeze keys."""
    simulation.run(Run("audit"), Manner.choose(choices))


def _choose_limit(simulation: Simulation, choices: Choices) -> str | None:
    return choices.maybe("limit", [host.name for host in simulation.world.hosts], 0.4)
