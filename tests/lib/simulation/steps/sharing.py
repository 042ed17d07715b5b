# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Several hosts receive the mail of one address."""

from __future__ import annotations

from pathlib import Path

from simulation.choices import Choices
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

ADDRESS = "mail@example.com"


def declare_address(host: Host) -> None:
    """Request the common address for a host's mail key, and have renewals keep the key."""
    item = host.items["mail"]
    item["request"]["subject_alt_name"] = [f"email:{ADDRESS}"]
    item["reuse_key"] = True


@step("outside", weight=3)
def add_mail_server(simulation: Simulation, choices: Choices) -> None:
    """Let another host receive mail: with a copy of the key but not of its certificate, or wrongly with its own key."""
    hosts = simulation.world.hosts
    source = choices.one("host", [host for host in hosts if "mail" in host.list_copyable_keys()])
    targets = [host for host in hosts if "mail" not in host.items and not any(host.keys_dir.glob("mail.*"))]
    target = choices.one("to", targets)
    has_own_key = choices.flag("own_key", 0.25)
    limits = [source.name, target.name] if choices.flag("separately", 0.5) else [None]
    manner = Manner.choose(choices)

    if has_own_key:
        target.add_item("mail")
    else:
        target.copy_key(source, "mail")
        Path(target.items["mail"]["certificate"]).unlink()
    declare_address(source)
    declare_address(target)
    for limit in limits:
        simulation.run(Run("provision", limit=limit), manner)
