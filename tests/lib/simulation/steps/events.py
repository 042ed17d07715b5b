# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Things break and are repaired."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from simulation import sockets
from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.hosts import RESTARTED_SERVICES, TOKEN_KEYS, Host, is_for_decryption
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory
from simulation.steps.registry import step


@step("outages", weight=2)
def break_service(simulation: Simulation, choices: Choices) -> None:
    """Make a service fail to reload and restart, ignore reloads, hang in a reload, or exit after a restart."""
    host = choices.one("host", simulation.world.hosts)
    name = choices.one("service", [name for name in host.manager.list_names() if host.manager.read(name).files])
    faults = ["fails", "ignores", "hangs"]
    if name in RESTARTED_SERVICES:
        faults.append("exits")
    host.set_service_fault(name, choices.one("fault", faults))


@step("routine", weight=1)
def renew_with_late_failure(simulation: Simulation, choices: Choices) -> None:
    """Rotate a key while its service exits some time after each restart, or hangs in a reload."""
    host = choices.one("host", simulation.world.hosts)
    running = [name for name in host.manager.list_names() if host.manager.read(name).state == "active"]
    name = choices.one("service", running)
    fault = choices.one("fault", ["exits", "hangs"] if name in RESTARTED_SERVICES else ["hangs"])
    paths = [files[0] for files in host.manager.read(name).files.values()]
    key_ids = [key.key_id for key in map(simulation.state.find_key, paths) if key]
    if not key_ids:
        raise NotApplicable
    manner = Manner.choose(choices)

    previous_fault = host.manager.read(name).fault
    host.set_service_fault(name, fault)
    simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_ids}, limit=host.name), manner)
    host.set_service_fault(name, previous_fault)


@step("routine", weight=1)
def renew_with_hung_service(simulation: Simulation, choices: Choices) -> None:
    """Rotate a key while its service's action outlasts the deadline and a second run, and then succeeds or fails."""
    host = choices.one("host", simulation.world.hosts)
    running = [name for name in host.manager.list_names() if host.manager.read(name).state == "active"]
    name = choices.one("service", running)
    ending = choices.one("ending", ["fails", "succeeds"])
    has_history = choices.one("manager", ["systemd", "other"]) == "systemd"
    second_playbook = choices.one("meanwhile", ["rotate", "provision"])
    service = host.manager.read(name)
    paths = [files[0] for files in service.files.values()]
    key_ids = [key.key_id for key in map(simulation.state.find_key, paths) if key]
    if not key_ids:
        raise NotApplicable
    manner = Manner.choose(choices)

    host.manager.write(name, replace(service, fault="outlasts", has_history=has_history))
    simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_ids}, limit=host.name), manner)
    host.set_service_fault(name, service.fault)
    simulation.run(Run(second_playbook, limit=host.name))
    host.manager.finish_job(name, succeeds=ending == "succeeds")
    simulation.run(Run("rotate", limit=host.name))


@step("routine", weight=1)
def renew_at_start_limit(simulation: Simulation, choices: Choices) -> None:
    """Rotate a key that its service rejects until systemd refuses to start it. No run may be refused for that."""
    host = choices.one("host", simulation.world.hosts)
    running = [name for name in host.manager.list_names() if host.manager.read(name).state == "active"]
    name = choices.one("service", [name for name in running if name in RESTARTED_SERVICES])
    service = host.manager.read(name)
    paths = [files[0] for files in service.files.values()]
    key_ids = [key.key_id for key in map(simulation.state.find_key, paths) if key]
    if not key_ids:
        raise NotApplicable

    host.set_service_fault(name, "rejects")
    simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_ids}, limit=host.name))
    host.set_service_fault(name, service.fault)
    require(not host.manager.read(name).refused_starts, "3: start limit", f"{name} on {host.name} was not reset")


@step("routine", weight=1)
def renew_with_ignored_reload(simulation: Simulation, choices: Choices) -> None:
    """Rotate a key twice while its service keeps the old certificate after a reload, and again after the repair."""
    host = choices.one("host", simulation.world.hosts)
    name = choices.one("key", [name for name in _list_served_files(simulation, host) if "reload" in host.items[name]])
    manner = Manner.choose(choices)
    item = host.items[name]
    (unit,) = item["reload"]
    fault = host.manager.read(unit).fault
    key_id = simulation.state.find_key(item["key"]).key_id

    with sockets.listen(host, unit):
        host.set_service_fault(unit, "ignores")
        simulation.run(Run("rotate", {"keyops_rotate_key_ids": [key_id]}, limit=host.name), manner)
        simulation.run(Run("rotate", limit=host.name))
        host.set_service_fault(unit, fault)
        simulation.run(Run("rotate", limit=host.name))


@step("routine", weight=1)
def renew_with_stopped_service(simulation: Simulation, choices: Choices) -> None:
    """Rotate a healthy key while its service is stopped. The old key must stay until the service has started again."""
    host = choices.one("host", simulation.world.hosts)
    name = choices.one("key", _list_served_files(simulation, host))
    item = host.items[name]
    (unit,) = item.get("reload") or item["restart"]
    rotation = Run("rotate", limit=host.name)
    if not simulation.run(rotation).succeeded:  # an old key that could not be restored need not stay
        return
    old_key = simulation.state.find_key(item["key"])

    service = host.manager.read(unit)
    host.manager.write(unit, replace(service, state="inactive"))
    for key_name in service.files:
        host.manager.get_served_path(key_name).unlink(missing_ok=True)
    for run in (replace(rotation, variables={"keyops_rotate_key_ids": [old_key.key_id]}), rotation):
        simulation.run(run)
        is_kept = any(copy.key is old_key and copy.host is host for copy in simulation.state.copies)
        require(is_kept, "3: old key removed", f"the old key of {name} on {host.name} is gone, and {unit} is stopped")

    host.manager.load(unit, is_restart=True)
    simulation.run(rotation)


def _list_served_files(simulation: Simulation, host: Host) -> list[str]:
    """Return the names of a host's signing keys in files that a running service uses."""
    names = []
    for name, service in host.list_services().items():
        item = host.list_present_items().get(name)
        if not item or name in TOKEN_KEYS or is_for_decryption(item) or simulation.world.belongs_to_play(item):
            continue
        if service.state == "active" and simulation.state.find_key(item["key"]):
            names.append(name)
    return names


@step("outages", weight=1)
def stop_ca(simulation: Simulation, _choices: Choices) -> None:
    """Take the CA out of service."""
    world = simulation.world
    if world.authority.is_down:
        raise NotApplicable
    world.authority.set_down(True, world.is_ca_on_controller)


@step("outages", weight=1)
def break_web_site(simulation: Simulation, choices: Choices) -> None:
    """Let the site with the CRLs stop answering, or keep serving the CRLs that it has now."""
    web_site = simulation.world.web_site
    fault = choices.one("fault", ["silent", "frozen"])
    if not web_site.is_healthy:
        raise NotApplicable
    if fault == "silent":
        web_site.is_down = True
    else:
        web_site.freeze()


@step("outages", weight=1)
def disconnect_host(simulation: Simulation, choices: Choices) -> None:
    """Make a host unreachable."""
    choices.one("host", [host for host in simulation.world.hosts if host.is_reachable]).is_reachable = False


@step("outages", weight=6)
def end_outages(simulation: Simulation, _choices: Choices) -> None:
    """Bring back the CA, its site and all hosts, and remove the services' faults. A service that is down stays down."""
    if not remove_faults(simulation):
        raise NotApplicable


def remove_faults(simulation: Simulation) -> bool:
    """End all outages, and return whether there was any."""
    world = simulation.world
    had_fault = world.authority.is_down or not world.web_site.is_healthy
    world.web_site.repair()
    world.authority.set_down(False, world.is_ca_on_controller)
    for host in world.list_all_hosts():
        had_fault |= not host.is_reachable
        host.is_reachable = True
        for name in host.manager.list_names():
            if host.manager.read(name).fault:
                had_fault = True
                host.set_service_fault(name, "")
    return had_fault


@step("routine", weight=2)
def renew_ca(simulation: Simulation, _choices: Choices) -> None:
    """Renew the CA's certificate in its last half year, or after it has expired."""
    world = simulation.world
    if (world.authority.certificate.not_valid_after_utc - world.clock.now()).days > 180:
        raise NotApplicable
    world.authority.renew()


@step("losses", weight=1)
def delete_key(simulation: Simulation, choices: Choices) -> None:
    """Delete a key's file by accident, and perhaps give a TLS key's item ``lost: replace``."""
    host, name = inventory.choose_item(simulation, choices)
    item = host.items[name]
    path = Path(item["key"])
    is_replaced = item.get("usage") == "authentication" and choices.flag("replace", 0.2)
    if not path.exists():
        raise NotApplicable
    path.unlink()
    if is_replaced:
        item["lost"] = "replace"


@step("losses", weight=1)
def reinstall_host(simulation: Simulation, choices: Choices) -> None:
    """Give a host a new disk."""
    choices.one("host", simulation.world.hosts).install()


@step("incidents", weight=1.5)
def lose_ca_records(simulation: Simulation, _choices: Choices) -> None:
    """Work from a new checkout, which has the CA's key and certificate, but not its records of revocations."""
    authority = simulation.world.authority
    if not simulation.state.revoked:
        raise NotApplicable
    authority.lose_records()
    simulation.ledger.forget_lost_revocations()
