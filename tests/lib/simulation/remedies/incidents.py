# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies for incidents and for the audit's findings."""

from __future__ import annotations

import datetime
from pathlib import Path

from cryptography.hazmat.primitives.serialization import Encoding

from simulation import locations, pki
from simulation.hosts import SERVED_TOKEN_KEYS
from simulation.ledger import Key
from simulation.player.runs import Run
from simulation.remedies.hosts import delete_copy
from simulation.remedies.registry import action, run_and_follow
from simulation.runner import Simulation

_ACCEPTED_FOR = datetime.timedelta(days=365)


@action
def reach_host(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Reconnect a host, which may be the CA's."""
    world = simulation.world
    host = world.find_host(remedy["host"])
    if host:
        host.is_reachable = True
    elif not world.is_ca_on_controller:
        world.authority.set_down(False, is_on_controller=False)


@action
def bring_ca_online(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Start the offline root's host and run ``apply``, unless it is running."""
    host = simulation.world.mesh.root_host
    if not host.is_reachable:
        host.is_reachable = True
        run_and_follow(simulation, Run("apply", skips_roles=True))


@action
def retire_if_gone(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Retire a name that is no longer in the inventory."""
    if not simulation.world.find_host(remedy["host"]):
        variables = {"keyops_host": remedy["host"], "keyops_reason": "gone", "keyops_host_is_gone": True}
        run_and_follow(simulation, Run("retire_host", variables))


@action
def rebuild_host(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Reinstall a compromised host, unless that is done."""
    host = simulation.world.find_host(remedy["host"])
    if host and host.is_out_of_service:
        host.install()
        host.is_out_of_service = is_being_retired(simulation, host.name)


def is_being_retired(simulation: Simulation, name: str) -> bool:
    """Return whether the operators have begun to retire the host of this name."""
    return name in simulation.unfinished and simulation.unfinished[name].playbook == "retire_host"


def find_stolen_certificate(simulation: Simulation, compromise: Run) -> dict:
    """Get a stolen key's certificate from the CA, if it has issued any, and return the variable that names the file."""
    key = simulation.ledger.keys[compromise.variables["keyops_compromised_keys"][0]]
    if not key.certificates:
        return {}
    path = simulation.world.desk / f"stolen-{key.name}.crt"
    path.write_bytes(list(key.certificates.values())[-1].public_bytes(Encoding.PEM))
    return {"keyops_compromised_certificate": str(path)}


def has_left_no_trace(simulation: Simulation, compromise: Run) -> bool:
    """Return whether a stolen key never had a certificate, and is on no host in service."""
    key = simulation.ledger.keys[compromise.variables["keyops_compromised_keys"][0]]
    hosts = [copy.host for copy in simulation.state.copies if copy.key is key]
    return not key.certificates and all(host.is_out_of_service for host in hosts)


@action
def investigate(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Act on two things that a person finds out: a deleted item of a shared key, and a CA that cannot revoke."""
    if "the same shared_hsm" in remedy["text"]:
        _release_undeclared_shared_keys(simulation, remedy["from"])
    if "keyops_revoked_by_hand" not in remedy["text"]:
        return
    serials = []
    if failed.playbook == "people":
        for key in simulation.ledger.keys.values():
            serials += _list_irrevocable_serials(simulation, key)
        if serials:
            simulation.run(Run("people", {"keyops_revoked_by_hand": serials}))
        return
    for key_id in failed.variables.get("keyops_compromised_keys", ()):
        key = simulation.ledger.keys[key_id]
        if key.is_stolen:
            serials += _list_irrevocable_serials(simulation, key)
    if not serials:
        return
    for subject, begun in simulation.unfinished.items():
        if begun == failed:
            simulation.unfinished[subject] = Run("compromise", {**failed.variables, "keyops_revoked_by_hand": serials})


def _list_irrevocable_serials(simulation: Simulation, key: Key) -> list[str]:
    serials = []
    for serial, certificate in key.certificates.items():
        issuer = None if pki.is_self_issued(certificate) else simulation.ledger.find_issuer(certificate)
        has_expired = certificate.not_valid_after_utc <= simulation.world.clock.now()
        if issuer and not has_expired and (issuer.is_stolen or not simulation.state.is_on_a_host(issuer)):
            serials.append(f"{serial:x}")
    return serials


@action
def decrypt_data(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Decrypt all data with a stolen key that cannot be archived, and then remove this copy of it."""
    key = simulation.state.find_key(remedy["path"])
    if key and has_seen(simulation, f"copy {remedy['path']}"):
        key.is_loss_accepted = True
        delete_copy(simulation, remedy["path"])


@action
def release_key(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Give a stolen key that has no item one with state: absent, and run apply on its host."""
    host = simulation.world.find_host(remedy["host"])
    if host is None:
        return
    paths = [record["place"] for record in simulation.state.vault.records.get(remedy["key_id"], ())]
    paths += [
        copy.path for copy in simulation.state.copies if copy.host is host and copy.key.key_id == remedy["key_id"]
    ]
    for path in paths:
        name = _name_item(path)
        is_on_host = locations.is_on_token(path) or Path(path).parent == host.keys_dir
        has_item = name in host.items or any(locations.belongs_to(path, item) for item in host.items.values())
        if is_on_host and not has_item:
            host.add_item(name)["state"] = "absent"
    run_and_follow(simulation, Run("apply", limit=host.name))


@action
def declare_token_key(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Give a key on the token of a retiring host an item without state: absent."""
    host = simulation.world.find_host(remedy["host"])
    name = _name_item(remedy["key"])
    if host and host.token:
        item = host.items[name] if name in host.items else host.add_item(name)
        item.pop("state", None)


def _name_item(path: str) -> str:
    name = locations.read_label(path) if locations.is_on_token(path) else Path(path).name
    return name.partition(".")[0]


@action
def accept_finding(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Accept a finding if it is still there after the other parts of its remedy were followed."""
    if has_seen(simulation, f"finding {remedy['fingerprint']}"):
        expires = (simulation.world.clock.now() + _ACCEPTED_FOR).date().isoformat()
        item = {"id": remedy["id"], "fingerprint": remedy["fingerprint"], "reason": "examined", "expires": expires}
        simulation.world.variables.setdefault("keyops_audit_accepted", []).append(item)


@action
def accept_lost_head(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """List a head of the log that a restored backup lacks."""
    simulation.world.variables.setdefault("keyops_known_lost_heads", []).append(remedy["digest"])


def has_seen(simulation: Simulation, problem: str) -> bool:
    """Note a problem, and return whether the operator has already met it. A last resort waits for that."""
    seen = simulation.notes.setdefault("seen problems", [])
    seen.append(problem)
    return seen.count(problem) > 1


def _release_undeclared_shared_keys(simulation: Simulation, refused_host: str) -> None:
    """Set state: absent on the hosts of an HSM that lack the item of a shared key, as the refusal also advises."""
    world = simulation.world
    user = world.find_host(refused_host)
    if user is None or user.token is None or user.token is not world.shared_token:
        return
    shared = [name for name in SERVED_TOKEN_KEYS if name in user.list_present_items()]
    for host in world.hosts:
        missing = [name for name in shared if name not in host.items]
        if host.token is not user.token or host.is_out_of_service or not missing:
            continue
        for name in missing:
            host.add_item(name)["state"] = "absent"
        simulation.run(Run("apply", limit=host.name))
