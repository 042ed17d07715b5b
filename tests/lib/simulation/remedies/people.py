# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies that involve the recovery agents: their letters, their keys and their decisions."""

from __future__ import annotations

import datetime
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric import rsa

from simulation import drill, locations, pki, services
from simulation.hosts import TOKEN_DECRYPTION_KEY
from simulation.ledger import Copy, Key
from simulation.player.runs import Run
from simulation.remedies import hosts, incidents
from simulation.remedies.registry import action, run_and_follow
from simulation.runner import Manner, Simulation
from simulation.steps import agents, retention

_MAX_EXCHANGES = 8


@action
def wait(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Let a waiting period end, and run ``agents``."""
    clock = simulation.world.clock
    remaining = datetime.datetime.fromisoformat(remedy["until"]) - clock.now()
    clock.advance(seconds=max(remaining.total_seconds(), 0))
    simulation.run(Run("agents"))


@action
def collect_replies(simulation: Simulation, _remedy: dict, failed: Run) -> None:
    """Exchange letters with the agents for as long as any of them answers."""
    if failed.playbook != "agents" or agents.answer_all(simulation):
        agents.exchange_letters(simulation, _MAX_EXCHANGES)


@action
def renew_agent(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Have the agents who still have their keys renew their certificates."""
    for agent in simulation.world.office.list_current():
        if agent.has_keys:
            agent.renew()


@action
def add_post_quantum_key(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Have the agent generate an ML-KEM key; replace one who turns out to have lost their keys."""
    agent = simulation.world.office.agents[remedy["agent"]]
    if agent.has_keys:
        agent.add_post_quantum_key()
    else:
        replace_agent(simulation, remedy, failed)


@action
def keep_agent(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Put a departing agent back into the group."""
    office = simulation.world.office
    if remedy["agent"] not in office.members:
        office.members.append(remedy["agent"])
        office.successors.pop(remedy["agent"], None)


@action
def replace_agent(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Ask the named agent, or else all members, whether they have their keys. Report and replace those who have not."""
    office = simulation.world.office
    for name in [remedy["agent"]] if "agent" in remedy else list(office.members):
        keeps_failing = "handover keeps failing" in remedy["text"] and incidents.has_seen(simulation, f"{name} fails")
        if office.agents[name].has_keys and not keeps_failing:
            continue
        if name not in office.lost:
            office.lost.append(name)
        if name in office.members:
            office.replace(name)


@action
def remove_agent(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Delete a former agent's name from the group's ``lost`` and ``successors``."""
    office = simulation.world.office
    office.lost = [name for name in office.lost if name != remedy["agent"]]


@action
def add_item(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Declare the named decryption key, or else each one that is on a host and that the status shows as at stake."""
    if "key" in remedy:
        keys = [simulation.state.find_key(remedy["key"])]
    else:
        keys = [key for key, _row in _list_unrecoverable(simulation)]

    for key in keys:
        declare_copy(simulation, key)
        if "key" not in remedy:
            _declare_token_predecessor(simulation, key)
    for copy in simulation.state.copies:
        if copy.path == remedy.get("key") and copy.host.is_out_of_service and not copy.shows_signing:
            _declare(simulation, copy)  # its host is being retired
    if "host" in remedy and locations.is_on_token(remedy["key"]):
        _declare_kept_token_key(simulation, remedy["host"], remedy["key"])


def _declare_token_predecessor(simulation: Simulation, key: Key) -> None:
    """Give an unrecoverable old key on a token its own item, if the item of the key in use has not helped.

    A host archives only those old keys of a shared HSM that it has replaced itself.
    """
    copy = find_archivable_copy(simulation, key)
    if copy is None or not locations.is_on_token(copy.path):
        return
    label = locations.read_label(copy.path)
    is_predecessor = label == f"{TOKEN_DECRYPTION_KEY}.{key.key_id[:16]}"
    if is_predecessor and incidents.has_seen(simulation, f"{key.name} is unrecoverable on {copy.host.name}"):
        copy.host.declare_kept_token_key(label)


def _declare_kept_token_key(simulation: Simulation, host_name: str, uri: str) -> None:
    """Give a predecessor or successor on a token its own item, if the item of the key in use has not helped."""
    host = simulation.world.find_host(host_name)
    label = locations.read_label(uri)
    if "." not in label or not incidents.has_seen(simulation, f"{uri} on {host_name} has no item"):
        return
    key = simulation.state.find_key(host.locate(label))
    if key is None or simulation.state.vault.is_archived(key.key_id):
        return
    host.declare_kept_token_key(label)
    if label.endswith(".next"):  # it will leave this label, so its item is only for one run
        run_and_follow(simulation, Run("apply", limit=host.name, skips_roles=True))
        del host.items[label]


@action
def archive_key(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Run ``apply`` while a key's item is present. A key gets its own item unless another one leads to it."""
    if not hosts.is_beside_declared_key(simulation, remedy["key"]):
        add_item(simulation, remedy, failed)
    found = hosts.find_item(simulation, remedy["key"], remedy["from"])
    if found is None:
        return
    host, name = found
    item = host.items[name]
    state = item.pop("state", None)
    run_and_follow(simulation, Run("apply", limit=host.name, skips_roles=True))
    if state:
        item["state"] = state


def declare_copy(simulation: Simulation, key: Key | None) -> None:
    """Give a decryption key an item, if a host has a copy that can be archived and that has none."""
    copy = find_archivable_copy(simulation, key)
    if copy is not None:
        _declare(simulation, copy)


def _declare(simulation: Simulation, copy: Copy) -> None:
    if locations.is_on_token(copy.path):
        name = locations.read_label(copy.path).partition(".")[0]
        if name in copy.host.items:
            copy.host.items[name].pop("state", None)  # an absent item leaves old keys, and those of other users
        elif not _has_item(simulation, copy):
            copy.host.add_item(name)
        return
    if _has_item(simulation, copy):
        return
    name, _dot, suffixes = Path(copy.path).name.partition(".")
    if name not in copy.host.items and suffixes.startswith("key"):
        copy.host.add_item(name)
        return
    path = copy.path.partition("#")[0]
    transports_keys = pki.is_kem(copy.key.private_key) or isinstance(copy.key.private_key, rsa.RSAPrivateKey)
    item = {"key": path, "usage": "key_transport" if transports_keys else "key_agreement"}
    if b"AGE-SECRET-KEY-1" in simulation.state.files[path]:
        item["format"] = "age"
    elif b"ENCRYPTED" in simulation.state.files[path]:
        item["passphrase"] = services.PASSPHRASE
    copy.host.declare(f"stray-{copy.key.name}", item)


def _has_item(simulation: Simulation, copy: Copy) -> bool:
    """Return whether an item names a copy. An item without its key covers no successor or predecessor."""
    if any(item["key"] == copy.path for item in copy.host.items.values()):
        return True
    return hosts.is_beside_declared_key(simulation, copy.path)


def find_archivable_copy(simulation: Simulation, key: Key | None) -> Copy | None:
    """Return a copy of a key, among the keys of a host in service, beside which nothing shows that it signs."""
    for copy in simulation.state.copies:
        is_in_service = copy.host in simulation.world.hosts and not copy.host.is_out_of_service
        is_among_keys = Path(copy.path).parent == copy.host.keys_dir or locations.is_on_token(copy.path)
        if copy.key is key and is_in_service and is_among_keys and not copy.shows_signing:
            return copy
    return None


@action
def write_off(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Write off the keys that the status shows as not recoverable, but only those that really are beyond recovery."""
    able = [agent for agent in simulation.world.office.agents.values() if agent.has_keys]
    for key, row in _list_unrecoverable(simulation):
        if row["obstacle"] == "condemned":
            continue  # for this key, the status asks to complete its destruction
        copy = find_archivable_copy(simulation, key)
        is_confined = copy is not None and key.is_loss_accepted and locations.is_on_token(copy.path)
        can_be_archived = row["obstacle"] != "frozen" and copy is not None and not is_confined
        if can_be_archived or (not key.disk_key and simulation.state.vault.can_open(key.key_id, able)):
            continue
        key.is_written_off = True
        simulation.run(Run("agents", {"keyops_write_off": [key.key_id], "keyops_reason": "too many agents are lost"}))


@action
def remove_successor(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Give no successor to the agents whom this one was to succeed."""
    office = simulation.world.office
    office.successors = {
        name: successor for name, successor in office.successors.items() if successor != remedy["agent"]
    }


@action
def request_decision(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Have the agents decide anew about the keys of the failed run, or else about the frozen keys."""
    if failed.playbook != "decide":
        keys = [key for key, row in _list_unrecoverable(simulation) if row["obstacle"] == "frozen"]
    elif "keyops_decision_id" in failed.variables:
        keys = [find_decision(simulation, failed.variables["keyops_decision_id"]).key]
    else:
        keys = [simulation.ledger.keys[key_id] for key_id in failed.variables["keyops_decision_keys"]]

    for key in keys:
        _decide(simulation, remedy["purpose"], key)


def find_decision(simulation: Simulation, decision_id: str) -> retention.Decision:
    """Return the operator's note of a decision."""
    return next(decision for decision in simulation.notes["decisions"] if decision.decision_id == decision_id)


def _decide(simulation: Simulation, purpose: str, key: Key) -> None:
    """Request a decision, after the release of a hold if the refusal asks for that, and carry it out."""
    decision = retention.ask_agents(simulation, purpose, key)
    if decision:
        agents.exchange_letters(simulation, rounds=1)
        retention.carry_out(simulation, decision, Manner())
    elif purpose == "destroy" and any(item.get("purpose") == "lift_hold" for item in simulation.last.outcome.remedies):
        _decide(simulation, "lift_hold", key)


def list_keys_for_former_agents(simulation: Simulation) -> list[Key]:
    """Return the keys for which the status finds no quorum, but which former agents could help to recover."""
    able = [agent for agent in simulation.world.office.agents.values() if agent.has_keys]
    keys = [key for key, row in _list_unrecoverable(simulation) if row["obstacle"] == "no_quorum" and not key.disk_key]
    return [key for key in keys if simulation.state.vault.can_open(key.key_id, able)]


def _list_unrecoverable(simulation: Simulation) -> list[tuple[Key, dict]]:
    """Return the keys for which the status fails, each with its row."""
    rows = drill.read_status(simulation.world)
    unrecoverable = []
    for key in simulation.list_archived_keys():
        row = rows[key.key_id]
        if not row["recoverable"] and not row["written_off"]:
            unrecoverable.append((key, row))
    return unrecoverable
