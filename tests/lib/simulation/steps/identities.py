# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts have age identity files, which people edit. The steps for all keys apply to them too."""

from __future__ import annotations

from pathlib import Path

from simulation import age_format
from simulation.choices import Choices
from simulation.runner import Simulation
from simulation.steps import inventory
from simulation.steps.registry import step


@step("outside", weight=3)
def declare_identity_file(simulation: Simulation, choices: Choices) -> None:
    """Declare an identity file that is to be generated, or that exists with two identities."""
    hosts = [host for host in simulation.world.hosts if "sops" not in host.items]
    host = choices.one("host", [host for host in hosts if not any(host.keys_dir.glob("sops*"))])
    exists = choices.flag("exists", 0.5)
    provision = inventory.choose_provision(host, choices)

    path = Path(host.add_item("sops")["key"])
    if exists:
        path.touch(0o600)
        path.write_bytes(b"# for sops\n" + age_format.generate_line() + age_format.generate_line())
    if provision:
        simulation.run(*provision)


@step("outside", weight=3)
def edit_identity_file(simulation: Simulation, choices: Choices) -> None:
    """Add an identity by hand, or delete one by accident."""
    hosts = [host for host in simulation.world.hosts if "sops" in host.list_present_items()]
    host = choices.one("host", [host for host in hosts if simulation.state.find_key(host.items["sops"]["key"])])
    edit = choices.one("edit", ["prepend", "append", "delete_first", "delete_last"])
    provision = inventory.choose_provision(host, choices)

    path = Path(host.items["sops"]["key"])
    content = path.read_bytes()
    lines = [match[0] for match in age_format.IDENTITY.finditer(content)]
    results = {
        "prepend": age_format.generate_line() + content,
        "append": content + age_format.generate_line(),
        "delete_first": content.replace(lines[0], b""),
        "delete_last": content.replace(lines[-1], b""),
    }
    path.write_bytes(results[edit])
    if provision:
        simulation.run(*provision)
