# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies that ask for a run of a playbook."""

from __future__ import annotations

import json
from dataclasses import replace

from cryptography import x509

from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.remedies import hosts, incidents, people
from simulation.remedies.registry import action, follow, run_and_follow
from simulation.runner import Manner, Simulation
from simulation.steps import agents, backups, escrow, keys, retention
from simulation.token_reader import TokenObject

#: One run of these does all that they can do. The others are procedures, which are repeated until they succeed.
_SINGLE_RUNS = ("apply", "archive", "merge")
_VALUES = {"REASON": "the remedy says so", "true": True, "false": False}


def read_variables(remedy: dict) -> dict:
    """Return the extra variables that a remedy names, with a text for the placeholder ``REASON``."""
    variables = {name: value for name, value in remedy.items() if name.startswith("keyops_")}
    if "keyops_compromised_keys" in variables:
        variables["keyops_compromised_keys"] = variables["keyops_compromised_keys"].split(",")
    for name in variables.keys() & {"keyops_request_keys", "keyops_recover_keys"}:
        variables[name] = json.loads(variables[name])
    return {name: _VALUES.get(str(value), value) for name, value in variables.items()}


_SET_SUBJECT = "Set request.subject to "
_UNKNOWN_SERIAL = "no valid certificate of these keys has the serial number "


@action
def run(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Run another playbook. If a procedure fails, it is repeated later like any unfinished one."""
    other = Run(remedy["playbook"], read_variables(remedy), skips_roles=remedy["playbook"] == "apply")
    if other.variables.get("keyops_vault_copy") == "FILE":
        backups.merge_newer_vault(simulation)
    elif other.playbook == "decide":
        retention.carry_out(simulation, people.find_decision(simulation, remedy["keyops_decision_id"]), Manner())
        follow(simulation, other, simulation.last.outcome)
    elif other.playbook == "retire_host" and incidents.is_being_retired(simulation, remedy["keyops_host"]):
        if failed.playbook == "archive" or failed.skips_roles:  # nothing else is needed before a retirement can end
            simulation.run(other)
    elif other.playbook in _SINGLE_RUNS:
        run_and_follow(simulation, other)
    elif not simulation.run(other).succeeded and other.variables:
        simulation.unfinished[f"remedy-{other.playbook}"] = other


@action
def run_play(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Run the team's playbook on one host. Another tool's certificate is replaced with its key."""
    run = Run("apply", read_variables(remedy), limit=remedy["host"])
    run_and_follow(simulation, run, heeded=("certify", "replace_key"))


@action
def recover(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Run ``request``, and do what it says: let the agents answer their letters, and run ``recover``."""
    _request_and_recover(simulation, read_variables(remedy))


@action
def write_deposit(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Write a new deposit for the escrow agency."""
    if not escrow.write_deposit(simulation, Manner()):
        follow(simulation, simulation.last.run, simulation.last.outcome)


@action
def store_receipt(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Have the escrow agency verify the last deposit, and store its receipt."""
    escrow.exchange_receipt(simulation)


@action
def request_again(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Repeat a recovery from its start, with a new reason and the remedy's variables."""
    reason = f"another attempt at {simulation.world.clock.now()}"
    variables = {**failed.variables, **read_variables(remedy), "keyops_reason": reason}
    variables.pop("keyops_request_id", None)
    if variables.pop("keyops_recover_into", None):
        keys.recover_copy(simulation, variables, Manner())
    else:
        _request_and_recover(simulation, variables)


@action
def verify_archive(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Recover a copy of a key on the task's host and delete it, if archiving the key has not helped."""
    if incidents.has_seen(simulation, f"archive of {remedy['key_id']} on {remedy['from']}"):
        variables = {"keyops_host": remedy["from"], "keyops_request_key_ids": [remedy["key_id"]]}
        variables.update(read_variables(remedy), keyops_reason=f"verification at {simulation.world.clock.now()}")
        keys.recover_copy(simulation, variables, Manner())


@action
def archive_again(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Recover the named key, or else each that needs former agents, unless a host has it. Archive it."""
    if "key_id" in remedy:
        wanted = [simulation.ledger.keys[remedy["key_id"]]]
    else:
        wanted = people.list_keys_for_former_agents(simulation)

    host = next(host for host in simulation.world.hosts if not host.is_out_of_service)
    for key in wanted:
        if people.find_archivable_copy(simulation, key) is None:
            variables = {
                "keyops_host": host.name,
                "keyops_key_owner": simulation.state.vault.records[key.key_id][-1]["key_owner"],
                "keyops_reason": f"a lost quorum at {simulation.world.clock.now()}",
                "keyops_request_keys": [{"key_id": key.key_id, "key": _choose_recovery_path(host, key.name)}],
            }
            _request_and_recover(simulation, {**variables, "keyops_recover_keys": variables["keyops_request_keys"]})
        people.declare_copy(simulation, key)
    run(simulation, {"playbook": "apply"}, failed)


@action
def recover_extractable(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Remove a key from its token, and recover it there with ``extractable``, unless that is done or impossible."""
    host, name = hosts.find_item(simulation, remedy["key"], remedy["from"])
    is_done = any(found.key_id == remedy["key_id"] and "extractable" in found.flags for found in _list_keys(host))
    if is_done or not hosts.can_recover(simulation, remedy["key_id"]):
        return

    sharers = simulation.world.list_sharers(host, name)
    for sharer in sharers:
        sharer.items[name].update(state="absent", extractable=True)
    removal = Run("apply", limit=host.name if len(sharers) == 1 else None)
    run_and_follow(simulation, removal, heeded=("certify", "retire_if_gone"))  # a former name keeps the key there
    for sharer in sharers:
        sharer.items.get(name, {}).pop("state", None)
    if not host.has_key(remedy["key"]):
        keys.recover_into_token(simulation, host, simulation.ledger.keys[remedy["key_id"]])


def _choose_recovery_path(host: Host, name: str) -> str:
    """Return a path without a file. The item of an earlier recovery may have a new key by now."""
    path = host.keys_dir / f"{name}.recovered"
    while path.exists():
        path = path.with_name(f"{path.name}-again")
    return str(path)


def _list_keys(host: Host) -> list[TokenObject]:
    return [found for found in host.token.read_objects() if found.private_key]


def _request_and_recover(simulation: Simulation, variables: dict) -> None:
    if not run_and_follow(simulation, Run("request", variables)):
        return
    variables["keyops_request_id"] = simulation.read_last_id("request_id")
    agents.exchange_letters(simulation, rounds=1)
    run_and_follow(simulation, Run("recover", variables))


@action
def repeat(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Add the remedy's variables to apply or to an unfinished procedure. What has failed is repeated anyway."""
    variables = read_variables(remedy)
    if failed.playbook == "apply" and variables:
        run_and_follow(simulation, replace(failed, variables={**failed.variables, **variables}))
    if "keyops_compromised_certificate" in variables:
        variables = incidents.find_stolen_certificate(simulation, failed)
    for subject, begun in simulation.unfinished.items():
        if begun == failed:
            simulation.unfinished[subject] = replace(begun, variables={**begun.variables, **variables})


@action
def correct(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Complete an item, or give up a procedure whose subject no longer exists. A typing error lasts for one run."""
    if remedy["text"].startswith(_SET_SUBJECT):
        _keep_root_subject(simulation, remedy["text"].removeprefix(_SET_SUBJECT))
    if remedy["text"].startswith(_UNKNOWN_SERIAL):
        _omit_serial(simulation, failed, remedy["text"].removeprefix(_UNKNOWN_SERIAL))
    if remedy["text"].startswith("Name the server"):
        hosts.name_services(simulation.world.find_host(remedy["from"]))
    if remedy["text"] == "Add that to the item":
        hosts.add_certified_names(simulation, simulation.world.find_host(remedy["from"]))
    if "declare its item again" in remedy["text"] and simulation.world.mesh:
        _repeat_with_abandoned_cas(simulation, failed)
    name = failed.variables.get("keyops_host") or failed.variables.get("keyops_compromised_host")
    is_host_gone = name and not all(map(simulation.world.find_host, name.split(",")))
    key_id = failed.variables.get("keyops_unfreeze")
    is_freeze_gone = key_id and not simulation.state.vault.has(f"freezes/{key_id}/")
    is_key_gone = "leave it out" in remedy["text"] and incidents.has_left_no_trace(simulation, failed)
    if is_host_gone or is_freeze_gone or is_key_gone:
        simulation.unfinished = {subject: run for subject, run in simulation.unfinished.items() if run != failed}


def _omit_serial(simulation: Simulation, failed: Run, unknown: str) -> None:
    """Stop naming a certificate that the operator has from the ledger, and that no run has recorded."""
    for subject, begun in simulation.unfinished.items():
        if begun == failed:
            serials = [serial for serial in failed.variables["keyops_revoked_by_hand"] if serial != unknown]
            variables = {**failed.variables, "keyops_revoked_by_hand": serials}
            simulation.unfinished[subject] = replace(failed, variables=variables)


def _repeat_with_abandoned_cas(simulation: Simulation, failed: Run) -> None:
    """Repeat a run while the CAs are declared whose keys have stayed on their former hosts."""
    mesh = simulation.world.mesh
    declared = {host: host.items for host in mesh.hosts}
    for host in mesh.hosts:
        host.items = {**host.items, **mesh.list_abandoned_items(host)}
    if any(host.items != items for host, items in declared.items()):
        simulation.run(failed)
    for host, items in declared.items():
        host.items = items


def _keep_root_subject(simulation: Simulation, subject: str) -> None:
    """Declare the subject of a root that was generated while its name was mistyped."""
    for host in simulation.world.list_all_hosts():
        for item in host.items.values():
            content = simulation.state.files.get(item.get("certificate")) if item.get("purpose") == "ca" else None
            if content and x509.load_pem_x509_certificate(content).subject.rfc4514_string() == subject:
                item["request"] = {**item.get("request", {}), "subject": subject}
