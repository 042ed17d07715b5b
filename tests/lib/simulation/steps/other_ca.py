# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts have keys from before the collection: TLS keys with a public CA's certificates, and an application's data key.

Only the start ``another CA`` draws these steps.
"""

from __future__ import annotations

from pathlib import Path

from simulation import pki
from simulation.choices import Choices, NotApplicable
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import keys
from simulation.steps.registry import step


@step("start", weight=0)
def adopt_bought_certificate(simulation: Simulation, choices: Choices) -> None:
    """Declare a public site's key as ``adopt`` proposes. The operator may forget to add its service."""
    host = _choose_host(simulation, choices, "legacy")
    is_unnamed = choices.flag("no_service", 0.4)

    _install_bought_pair(simulation, host, "legacy", ["legacy.example.com", "public.example.com"])
    item = keys.ask_adopt(simulation, host, "legacy", Manner())
    if item and is_unnamed:
        host.items["legacy"] = item
    elif item:
        host.declare("legacy", {**item, "verify": False})


@step("start", weight=0)
def declare_bought_certificate(simulation: Simulation, choices: Choices) -> None:
    """Write an item without an issuer for a public site's key. It may lack one of the certificate's names."""
    host = _choose_host(simulation, choices, "api")
    names = ["api.example.com", *(["app.example.com"] if choices.flag("further_name", 0.5) else [])]

    _install_bought_pair(simulation, host, "api", names)
    host.add_item("api")["algorithm"] = "ec-p256"


@step("start", weight=0)
def adopt_data_key(simulation: Simulation, choices: Choices) -> None:
    """Declare an application's decryption key as ``adopt`` proposes. The fleet's CA has certified it by hand."""
    host = _choose_host(simulation, choices, "data")

    key = pki.generate_key()
    pki.write_key(host.keys_dir / "data.key", key)
    chain = simulation.world.authority.issue("data.example.com", key.public_key(), signs=False)
    (host.keys_dir / "data.pem").write_bytes(chain)
    item = keys.ask_adopt(simulation, host, "data", Manner())
    if item:
        host.declare("data", item)


@step("start", weight=0)
def renew_bought_certificate(simulation: Simulation, choices: Choices) -> None:
    """Install the public CA's next certificate for the same key and names, and reload the service."""
    host, name = _choose_bought(simulation, choices)
    item = host.items[name]
    path = Path(item["certificate"])
    leaf = pki.load_chain(path.read_bytes())[0]
    key = simulation.state.find_key(item["key"])
    if key is None or simulation.state.vault.has(f"freezes/ban/{key.key_id}"):
        raise NotApplicable("the key is lost or stolen")

    path.write_bytes(_buy(simulation, pki.list_host_names(leaf), leaf.public_key()))
    for unit in host.manager.list_names():
        if name in host.manager.read(unit).files:
            host.manager.load(unit, is_restart=False)


@step("start", weight=0)
def move_to_fleets_ca(simulation: Simulation, choices: Choices) -> None:
    """Name the fleet's CA as the own issuer of an item with a bought certificate, and apply that."""
    host, name = _choose_bought(simulation, choices)
    days = choices.maybe("days", [340], 0.5)
    manner = Manner.choose(choices)

    host.items[name]["issuer"] = simulation.world.build_site().shared["keyops_issuer"]
    simulation.world.clock.advance(days=days or 0)
    simulation.run(Run("apply", limit=host.name), manner)


@step("start", weight=0)
def apply_when_due(simulation: Simulation, choices: Choices) -> None:
    """Run ``apply`` some days before a certificate that no run has ordered expires."""
    ends = {}
    for host in simulation.world.hosts:
        for name, item in host.list_present_items().items():
            leaf = _read_leaf(simulation, item)
            if leaf and leaf.serial_number not in simulation.ledger.ordered:
                ends[f"{host.name}/{name}"] = leaf.not_valid_after_utc
    clock = simulation.world.clock
    end = choices.one("of", ends)
    days = (end - clock.now()).days - choices.one("days_left", [25, 10, 1])
    manner = Manner.choose(choices)
    if days < 0:
        raise NotApplicable("that time has passed")

    clock.advance(days=days)
    simulation.run(Run("apply"), manner)


def _choose_host(simulation: Simulation, choices: Choices, name: str) -> Host:
    hosts = [host for host in simulation.world.hosts if name not in host.items]
    return choices.one("host", [host for host in hosts if not any(host.keys_dir.glob(f"{name}.*"))])


def _choose_bought(simulation: Simulation, choices: Choices) -> tuple[Host, str]:
    """Choose a host, and the name of an item that has the public CA's certificate."""
    world = simulation.world
    bought = {}
    for host in world.hosts:
        for name, item in host.list_present_items().items():
            leaf = _read_leaf(simulation, item)
            if leaf and world.find_ca(leaf) is world.public_ca:
                bought[f"{host.name}/{name}"] = host, name
    return choices.one("of", bought)


def _read_leaf(simulation: Simulation, item: dict) -> object:
    content = simulation.state.files.get(item.get("certificate"), b"")
    return pki.load_chain(content)[0] if b"-----END CERTIFICATE-----" in content else None


def _install_bought_pair(simulation: Simulation, host: Host, name: str, host_names: list[str]) -> None:
    key = pki.generate_key()
    pki.write_key(host.keys_dir / f"{name}.key", key)
    (host.keys_dir / f"{name}.pem").write_bytes(_buy(simulation, host_names, key.public_key()))


def _buy(simulation: Simulation, host_names: list[str], public_key: object) -> bytes:
    authority = simulation.world.public_ca or simulation.world.add_public_ca()
    authority.renew()
    return authority.issue(host_names[0], public_key, signs=True, further_names=host_names[1:])
