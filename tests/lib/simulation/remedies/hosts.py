# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies for keys, files, certificates, services and the CA."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import yaml
from cryptography import x509

from simulation import age_format, locations, pki, services
from simulation.checks.transition import require
from simulation.hosts import Host
from simulation.ledger import Key
from simulation.mesh import MEMBER_KEY
from simulation.player.project import INVENTORY_LIST
from simulation.player.runs import Run
from simulation.remedies.registry import action, run_and_follow
from simulation.runner import Simulation

#: An operator gives up a key only after the other remedies have failed this often.
_PATIENCE = 6
UNMANAGED_LIST = "keyops_keys__unmanaged"


def find_item(simulation: Simulation, path: str, host_name: str = "") -> tuple[Host, str] | None:
    """Return the host and name of the item that declares the key at this path, its successor or a predecessor.

    Of the hosts that share a key, the one of this name is preferred.
    """
    for host in sorted(simulation.world.list_all_hosts(), key=lambda host: host.name != host_name):
        for name, item in host.items.items():
            if locations.belongs_to(path, item):
                return host, name
    return None


def is_beside_declared_key(simulation: Simulation, path: str) -> bool:
    """Return whether a key is, succeeds or precedes the key of an item, and that item's key exists."""
    found = find_item(simulation, path)
    return found is not None and found[0].has_key(found[0].items[found[1]]["key"])


def can_recover(simulation: Simulation, key_id: str) -> bool:
    """Return whether a key can really be recovered. An operator never accepts the loss of such a key."""
    return simulation.state.vault.can_open(key_id, simulation.world.office.list_current())


def _may_destroy(simulation: Simulation, key: Key | None) -> bool:
    """Return whether nothing is lost with a key's file that another remedy could save."""
    if key is None or key.is_loss_accepted:
        return True
    can_be_archived = not any(copy.shows_signing for copy in simulation.state.copies if copy.key is key)
    return not can_be_archived and not can_recover(simulation, key.key_id)


def _may_waive_archives(simulation: Simulation, location: str) -> bool:
    """Return whether a waiver is needed for a key at a location, and loses no other identity of an age file."""
    state = simulation.state
    keys = [state.find_key(location), *(copy.key for copy in state.copies if copy.path.startswith(f"{location}#age-"))]
    to_keep = [key for key in keys if key and not _may_destroy(simulation, key)]
    return len(to_keep) < len(keys) and all(can_recover(simulation, key.key_id) for key in to_keep)


@action
def set_option(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Set an option in an item of ``keyops_keys``, unless that accepts a loss that can be avoided."""
    found = find_item(simulation, remedy["key"], remedy["from"])
    if found is None:
        return
    option = remedy["option"]
    if option == "lost" and "key_id" in remedy and can_recover(simulation, remedy["key_id"]):
        return
    accepts_loss = option in ("destroy_unarchived", "old_keys")
    if accepts_loss and not _may_waive_archives(simulation, remedy["key"]):
        return
    if option in ("archive", "through_memory") and "key_id" in remedy:
        able = [agent for agent in simulation.world.office.agents.values() if agent.has_keys]
        if simulation.state.vault.can_open(remedy["key_id"], able):
            return
    if option == "archive":
        _accept_missing_archive(simulation, simulation.state.find_key(remedy["key"]))
    host, name = found
    for sharer in simulation.world.list_sharers(host, name):
        if option == "key":
            _adopt_uri(sharer, name, remedy["value"])
        else:
            sharer.items[name][option] = yaml.safe_load(remedy["value"])


def _accept_missing_archive(simulation: Simulation, key: Key) -> None:
    """Accept that a key is used without an archive. That is only justified if no token can release it."""
    objects = [found for token in simulation.world.list_tokens() for found in token.read_objects()]
    copies = [found for found in objects if found.private_key and found.key_id == key.key_id]
    is_confined = bool(copies) and not any("extractable" in found.flags for found in copies)
    require(is_confined, "7: harmful remedy", f"{key.name} could be archived")
    key.is_loss_accepted = True


def _adopt_uri(host: Host, name: str, uri: str) -> None:
    """Take ``id=`` out of a key's URI, which is the only change of ``key`` that a remedy asks for."""
    require(not re.search("[:;]id=", uri), "7: harmful remedy", f"{uri} still has an ID")
    require(
        locations.get_name(uri) == locations.get_name(host.locate(name)), "7: harmful remedy", f"{uri} is not {name}"
    )
    host.spelling.object_ids.pop(name, None)
    host.write_uris()


@action
def remove_item(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Delete an item of ``keyops_keys``. That would silence any failure, so it is the last resort."""
    requests = simulation.notes.setdefault("requests to remove an item", [])
    requests.append(remedy["key"])
    found = find_item(simulation, remedy["key"], remedy.get("host", remedy["from"]))
    if found and requests.count(remedy["key"]) >= _PATIENCE:
        host, name = found
        del host.items[name]
        simulation.counts["remedy: an item is given up"] += 1


@action
def replace_key(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Generate a new key in the place of one that is in use, and keep the old one."""
    members = simulation.world.mesh.members if simulation.world.mesh else []
    member_keys = [simulation.state.find_key(member.items[MEMBER_KEY]["key"]) for member in members]
    if remedy["key_id"] in [key.key_id for key in (*simulation.list_declared_keys(), *member_keys) if key]:
        run_and_follow(simulation, Run("apply", {"keyops_rotate_key_ids": [remedy["key_id"]]}, skips_roles=True))


@action
def use_new_label(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Provision a key under a new label, and then remove the old one, which no rotation can replace."""
    found = find_item(simulation, remedy["key"], remedy["from"])
    if found is None or found[1] not in found[0].list_present_items():
        return
    host, name = found
    replaced = simulation.notes.setdefault("replaced labels", [])
    replaced.append(name)
    host.declare_new_label(name, len(replaced), archive="without archive: false" in remedy["text"])
    simulation.run(Run("apply", limit=host.name))
    host.items[name]["state"] = "absent"
    run_and_follow(simulation, Run("apply", limit=host.name))


@action
def free_space(_simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Do nothing: a disk is full for one run."""


@action
def repair_service(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Remove the faults of a host's services, and correct the item if asked to. Reload or start no service."""
    host = simulation.world.find_host(remedy["from"])
    if host is None:
        return
    for name in host.manager.list_names():
        host.set_service_fault(name, "")
    if "restart instead of reload" in remedy["text"]:
        for item in host.items.values():
            if item["key"] == remedy["key"] and "reload" in item:
                item["restart"] = item.pop("reload")


@action
def renew_ca(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Renew the CA's certificate, unless that was just done."""
    world = simulation.world
    if (world.clock.now() - world.authority.certificate.not_valid_before_utc).days > 0:
        world.authority.renew()


@action
def correct_clock(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Synchronize all clocks."""
    simulation.world.clock.errors.clear()


@action
def publish_crl(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Have the web site serve its directory again."""
    simulation.world.web_site.repair()


@action
def restore_crl(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Copy the CRL that was published before the CA's records were lost into the CA's directory."""
    Path(remedy["path"], "published.crl").write_bytes(simulation.world.authority.published_crl)


@action
def restore_file(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Bring back the CA's key or records, a moved CA's files, or the backup of the key that fits a certificate."""
    world = simulation.world
    path = Path(remedy["path"])
    if path == world.authority.key_path:
        world.authority.set_down(False, world.is_ca_on_controller)
        return
    if path.is_relative_to(world.authority.directory):
        world.authority.restore_records()
        return

    found = find_item(simulation, str(path))
    if found is None or path.exists() or locations.is_on_token(remedy["path"]):
        return
    host, name = found
    if world.mesh:
        world.mesh.move_files(host)
    for backup in simulation.notes.get("backups", ()):
        saved = backup.path.parent / host.directory.name / path.relative_to(host.disk)
        if services.load_chain(str(saved), host.items[name]["certificate"]):
            shutil.copy(saved, path)
            return


@action
def move_file(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Move a file to a directory of its host that no playbook looks at."""
    path = Path(remedy["path"])
    for host in simulation.world.machines:
        if path.is_relative_to(host.disk) and path.exists():
            directory = host.disk / "aside"
            directory.mkdir(mode=0o700, exist_ok=True)
            path.rename(directory / f"{len(list(directory.iterdir()))}-{path.name}")


@action
def move_identity(simulation: Simulation, remedy: dict, failed: Run) -> None:
    """Move one line of an age identity file to a file that no playbook looks at, and stop expecting it."""
    file, _separator, short_id = remedy["key"].partition("#age-")
    path = Path(file)
    content = path.read_bytes()
    for match in age_format.IDENTITY.finditer(content):
        (identity,) = age_format.list_identities(match[0])
        if pki.compute_key_id(identity.public_key())[:16] != short_id:
            continue
        extract = path.with_name(f"identity-{short_id}")
        extract.touch(0o600)
        extract.write_bytes(match[0] + b"\n")
        move_file(simulation, {"path": str(extract)}, failed)
        path.write_bytes(content.replace(match[0], b""))

    if "state: absent" in remedy["text"]:
        host, _name = find_item(simulation, file)
        removal = {"key": remedy["key"], "state": "absent"}
        items = [item for item in host.items.values() if simulation.world.choose_list(item) == INVENTORY_LIST]
        simulation.run(Run("apply", {"keyops_keys": [*items, removal]}, limit=host.name, skips_roles=True))


@action
def remove_file(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Delete a file. The remedy warns of no loss, so there must be none."""
    simulation.settle()
    key = simulation.state.find_key(remedy["path"])
    if key and key.has_messages and not key.is_loss_accepted:
        has_other_copy = [copy.key for copy in simulation.state.copies].count(key) > 1
        is_kept = has_other_copy or can_recover(simulation, key.key_id)
        require(is_kept, "7: harmful remedy", f"it removes the only copy of {key.name}: {remedy['text']}")
    if locations.is_on_token(remedy["path"]) and "an item of its own" in remedy["text"]:
        _remove_with_own_item(simulation, simulation.world.find_host(remedy["from"]), remedy["path"])
    else:
        delete_copy(simulation, remedy["path"])


def _remove_with_own_item(simulation: Simulation, host: Host, uri: str) -> None:
    """Have ``apply`` remove a decryption key's successor from a token."""
    label = locations.read_label(uri)
    host.declare_kept_token_key(label)
    host.items[label]["state"] = "absent"
    simulation.run(Run("apply", limit=host.name))
    del host.items[label]


def delete_copy(simulation: Simulation, location: str) -> None:
    """Delete a file, or a key on a token."""
    if not locations.is_on_token(location):
        Path(location).unlink(missing_ok=True)
        return
    for copy in simulation.state.list_copies(location):
        copy.host.delete_key(location)


@action
def remove_links(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Delete the other hard links of a file."""
    path = Path(remedy["path"])
    host = simulation.world.find_host(remedy["from"])
    for other in list(host.disk.rglob("*")):
        if other != path and other.is_file() and other.samefile(path):
            other.unlink()


@action
def update_chain(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Replace what follows the first certificate in a file with the CA's current certificate."""
    path = Path(remedy["path"])
    own, end, _chain = path.read_bytes().partition(b"-----END CERTIFICATE-----\n")
    path.write_bytes(own + end + _choose_ca(simulation, str(path)).certificate.public_bytes(pki.PEM))


@action
def certify(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Have the CA answer a CSR by hand, and install the certificate. With only ``key``, its item has both paths."""
    if "request" not in remedy:
        host, name = find_item(simulation, remedy["key"], remedy["from"])
        item = host.items[name]
        remedy = {"request": item["request"]["path"], "certificate": item["certificate"]}
    request = Path(remedy["request"])
    if request.is_file():
        authority = _choose_ca(simulation, remedy["certificate"].removesuffix(".next"))
        Path(remedy["certificate"]).write_bytes(authority.answer(x509.load_pem_x509_csr(request.read_bytes())))


def _choose_ca(simulation: Simulation, certificate_path: str) -> pki.Authority:
    """Return the CA of the certificate in use, or else the fleet's. A public CA keeps its own certificate current."""
    world = simulation.world
    content = simulation.state.files.get(certificate_path, b"")
    authority = world.find_ca(pki.load_chain(content)[0]) if b"END CERTIFICATE-" in content else world.authority
    if authority is world.public_ca:
        authority.renew()
    return authority


def name_services(host: Host) -> None:
    """Give each item the service that uses its key. No simulated service has sockets that could be searched."""
    for name, item in host.items.items():
        if name in host.list_services() and not item.keys() & {"reload", "restart"}:
            host.declare(name, {**item, "verify": False})


def add_certified_names(simulation: Simulation, host: Host) -> None:
    """Add to each item the names of its certificate, if no run has ordered that."""
    for item in host.list_present_items().values():
        content = simulation.state.files.get(item.get("certificate"), b"")
        if "request" not in item or b"END CERTIFICATE-" not in content:
            continue
        leaf = pki.load_chain(content)[0]
        certified = [f"DNS:{name}" for name in pki.list_host_names(leaf)]
        if certified and leaf.serial_number not in simulation.ledger.ordered:
            declared = item["request"].get("subject_alt_name", [])
            item["request"]["subject_alt_name"] = list(dict.fromkeys([*certified, *declared]))


@action
def stop_managing(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Confirm that an item was deleted on purpose. A key that has an item in any list stays managed."""
    host = simulation.world.find_host(remedy["from"])
    if host and not any(locations.belongs_to(remedy["key"], item) for item in host.items.values()):
        run_unmanaged(simulation, host, remedy["key"])


def run_unmanaged(simulation: Simulation, host: Host, location: str) -> None:
    """Run ``apply`` once with an item that makes a key unmanaged."""
    host.forgotten_items.pop((host.name, location), None)
    host.variables[UNMANAGED_LIST] = [{"key": location, "state": "unmanaged"}]
    simulation.run(Run("apply", limit=host.name, skips_roles=True))
    del host.variables[UNMANAGED_LIST]


@action
def deliver_new_keys(simulation: Simulation, _remedy: dict, _failed: Run) -> None:
    """Give Alice a new key, from the first host that is in service, unless one is still waiting there."""
    hosts = [host for host in simulation.world.hosts if not host.is_out_of_service]
    if not hosts:
        return
    host = next((host for host in hosts if "alice" in host.items), hosts[0])
    if "alice" not in host.items or not host.has_key(host.items["alice"]["key"]):
        host.add_export(f"alice-{len(simulation.ledger.keys)}")
    run_and_follow(simulation, Run("apply", limit=host.name))
    run_and_follow(simulation, Run("deliver", limit=host.name))
