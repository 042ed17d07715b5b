# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A TLS key also serves SSH for a while, so that its replacement would lose an SSH certificate."""

from __future__ import annotations

from pathlib import Path

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from simulation import locations
from simulation.checks.transition import require
from simulation.choices import Choices
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step


@step("routine", weight=1)
def renew_with_ssh_certificate(simulation: Simulation, choices: Choices) -> None:
    """Give a key an SSH certificate, renew after some time, and then give up its use for SSH."""
    simulation.settle()
    host = choices.one("host", [host for host in simulation.world.hosts if _list_ssh_capable(simulation, host)])
    item = host.items[choices.one("item", _list_ssh_capable(simulation, host))]
    playbook = choices.one("playbook", ("rotate", "apply"))
    days = choices.maybe("days", [65, 85], 0.8)
    manner = Manner(is_previewed=choices.flag("preview", 0.15))

    key = simulation.state.find_key(item["key"])
    ssh_files = add_ssh_files(item["key"])
    simulation.world.clock.advance(days=days or 0)
    outcome = simulation.run(Run(playbook, limit=host.name, skips_roles=playbook == "apply"), manner)
    is_kept = simulation.state.find_key(item["key"]) is key
    require(is_kept or not outcome.succeeded, "3: less usable key", f"{item['key']} has lost its SSH certificate")
    for path in ssh_files:
        path.unlink()


def add_ssh_files(key_path: str) -> tuple[Path, Path]:
    """Write a key's SSH public key and a stand-in for its SSH certificate, and return their paths."""
    public_key = serialization.load_pem_private_key(Path(key_path).read_bytes(), None).public_key()
    public = Path(f"{key_path}.pub")
    public.write_bytes(public_key.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH))
    certificate = Path(f"{key_path}-cert.pub")
    certificate.touch()
    return public, certificate


def _list_ssh_capable(simulation: Simulation, host: Host) -> list[str]:
    """Return the names of the items whose unencrypted key files have an EC key that authenticates."""
    names = []
    for name, item in host.list_present_items().items():
        if item["usage"] != "authentication" or locations.is_on_token(item["key"]):
            continue
        content = simulation.state.files.get(item["key"], b"")
        if not simulation.state.find_key(item["key"]) or b"BEGIN PRIVATE KEY" not in content:
            continue
        if isinstance(serialization.load_pem_private_key(content, None), ec.EllipticCurvePrivateKey):
            names.append(name)
    return names
