# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operators edit the inventory. Most edits are applied at once."""

from __future__ import annotations

from simulation import hosts
from simulation.choices import Choices, NotApplicable
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.remedies.hosts import run_unmanaged
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

MAX_HOSTS = 3
MAX_KEYS_PER_HOST = 3
#: By name, options that an operator may set in any item.
_EDITS = {
    "algorithm": {},
    "regenerate": {"regenerate": "partial_idempotence"},
    "reuse_key": {"reuse_key": True},
    "split_shared": {"split_shared": True},
    "absent": {"state": "absent"},
    "expendable": {"destroy_unarchived": True, "old_keys": "expendable"},
}
#: These also choose a stronger algorithm.
_ALGORITHM_EDITS = ("algorithm", "regenerate")


def choose_item(simulation: Simulation, choices: Choices) -> tuple[Host, str]:
    """Choose a host, and the name of one of its keys that should exist."""
    host = choices.one("host", simulation.world.hosts)
    return host, choices.one("item", list(host.list_present_items()))


def choose_provision(host: Host, choices: Choices) -> tuple[Run, Manner] | None:
    """Choose whether and how the operator provisions a host right after a change."""
    if not choices.flag("provision", 0.75):
        return None
    return Run("provision", limit=host.name), Manner.choose(choices)


@step("inventory", weight=3)
def add_key(simulation: Simulation, choices: Choices) -> None:
    """Declare another key."""
    host = choices.one("host", [host for host in simulation.world.hosts if len(host.items) < MAX_KEYS_PER_HOST])
    name = choices.one("item", [name for name in hosts.KEY_NAMES if name not in host.items])
    provision = choose_provision(host, choices)
    host.add_item(name)
    if provision:
        simulation.run(*provision)


@step("inventory", weight=2)
def add_self_signed_key(simulation: Simulation, choices: Choices) -> None:
    """Declare a self-signed TLS key, and rewrite the host's other items in the short form too."""
    host = choices.one("host", [host for host in simulation.world.hosts if len(host.items) < MAX_KEYS_PER_HOST])
    name = choices.one("item", [name for name in ("www", "api", "shop", "smtp") if name not in host.items])
    provision = choose_provision(host, choices)
    host.uses_short_form = True
    host.add_item(name)["issuer"] = "self_signed"
    if provision:
        simulation.run(*provision)


@step("inventory", weight=2)
def switch_to_ca(simulation: Simulation, choices: Choices) -> None:
    """Let the fleet's CA certify a key that was self-signed."""
    host = choices.one("host", [host for host in simulation.world.hosts if list_self_signed(host)])
    name = choices.one("item", list_self_signed(host))
    provision = choose_provision(host, choices)
    del host.items[name]["issuer"]
    if provision:
        simulation.run(*provision)


def list_self_signed(host: Host) -> list[str]:
    names = [name for name, item in host.list_present_items().items() if hosts.is_self_signed(item)]
    return [name for name in names if name != hosts.ROOT_KEY]


@step("inventory", weight=3)
def edit_key(simulation: Simulation, choices: Choices) -> None:
    """Set an option of a key, or add a name to its certificate. A key on a shared token has common options."""
    host, name = choose_item(simulation, choices)
    edit = choose_edit(name, choices)
    provision = choose_provision(host, choices)
    make_edit(simulation, host, name, edit)
    if provision:
        simulation.run(*provision)


def choose_edit(name: str, choices: Choices, label: str = "set") -> str:
    """Choose an edit for the item of this name."""
    edit = choices.one(label, [*_EDITS, "names"])
    if name == "sops" and edit in _ALGORITHM_EDITS:
        raise NotApplicable
    return edit


def make_edit(simulation: Simulation, host: Host, name: str, edit: str) -> None:
    """Change the item of a key as ``choose_edit`` has chosen."""
    if edit != "names":
        for sharer in [host] if edit == "absent" else simulation.world.list_sharers(host, name):
            sharer.items[name].update(_EDITS[edit])
            if edit in _ALGORITHM_EDITS:
                hosts.set_algorithm(sharer.items[name], sharer.is_post_quantum, is_strong=True)
    elif "request" in host.items[name]:
        add_name(simulation, host, name)


def add_name(simulation: Simulation, host: Host, name: str) -> None:
    """Add an alternative name to the item of a key."""
    item = host.items[name]
    names = item["request"].setdefault("subject_alt_name", [f"DNS:{name}.example.com"])
    names.append(f"DNS:{name}{len(names)}.example.com")
    if hosts.is_for_decryption(item):  # its one CSR is for all
        for sharer in simulation.world.list_sharers(host, name)[1:]:
            sharer.items[name]["request"]["subject_alt_name"] = list(names)


@step("inventory", weight=2)
def remove_key(simulation: Simulation, choices: Choices) -> None:
    """Have ``provision`` remove a key, and delete its item once that has succeeded."""
    host, name = choose_item(simulation, choices)
    manner = Manner.choose(choices)
    host.items[name]["state"] = "absent"
    if simulation.run(Run("provision", limit=host.name), manner).succeeded and not manner.fault:
        del host.items[name]


@step("inventory", weight=0.5)
def forget_key(simulation: Simulation, choices: Choices) -> None:
    """Delete a key's item, and leave the key on its host."""
    host, name = choose_item(simulation, choices)
    if len(host.items) == 1 or name == "alice":
        raise NotApplicable
    item = host.items.pop(name)
    host.forgotten_items[host.name, item["key"]] = item


@step("inventory", weight=0.5)
def unmanage_key(simulation: Simulation, choices: Choices) -> None:
    """Run once with ``state: unmanaged`` for a key, and then delete its item."""
    host, name = choose_item(simulation, choices)
    if len(host.items) == 1 or name == "alice":
        raise NotApplicable
    run_unmanaged(simulation, host, host.items.pop(name)["key"])


@step("inventory", weight=1)
def add_host(simulation: Simulation, choices: Choices) -> None:
    """Install another host."""
    if len(simulation.world.hosts) >= MAX_HOSTS:
        raise NotApplicable
    name = choices.one("item", ["www", "mail", "shop"])
    manner = Manner.choose(choices)
    host = simulation.world.add_host(name)
    simulation.run(Run("provision", limit=host.name), manner)


@step("hosts", weight=1)
def rename_host(simulation: Simulation, choices: Choices) -> None:
    """Give a host another name in the inventory."""
    host = choices.one("host", [host for host in simulation.world.hosts if not host.is_out_of_service])
    host.name += "b"


@step("hosts", weight=0.5)
def replace_under_new_name(simulation: Simulation, choices: Choices) -> None:
    """Replace a host that has only key files with an empty one that has the same items and a new name."""
    candidates = [host for host in simulation.world.hosts if not host.is_out_of_service and not host.token]
    host = choices.one("host", candidates[1:])
    manner = Manner.choose(choices)
    host.install()
    host.name += "r"
    simulation.run(Run("provision", limit=host.name), manner)


@step("hosts", weight=0.5)
def drop_host(simulation: Simulation, choices: Choices) -> None:
    """Scrap a host without retiring it."""
    world = simulation.world
    in_service = [host for host in world.hosts if not host.is_out_of_service]
    host = choices.one("host", in_service[1:])
    world.hosts.remove(host)
    host.install()


@step("backups", weight=1)
def switch_controller(simulation: Simulation, _choices: Choices) -> None:
    """Work from the other of two controllers, which has its own memory of the vault."""
    simulation.world.controller = "second" if simulation.world.controller == "first" else "first"
