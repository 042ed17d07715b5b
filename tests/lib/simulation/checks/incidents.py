# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 4: a compromise takes a key out of use for good, and a retirement harms no other host."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterator

from cryptography.hazmat.primitives import hashes

from simulation import drill, locations, pki
from simulation.checks import departures, serving
from simulation.checks.transition import Transition, require
from simulation.hosts import Host
from simulation.ledger import Key


def check_compromise(step: Transition) -> Iterator[str]:
    """Require that no service presents a key that was reported as stolen, and that its certificates are revoked."""
    if not step.is_success_of("compromise"):
        return
    stolen = {key.key_id: key for key in step.list_reported_keys()}
    _require_not_presented(step, step.world.hosts, [*stolen, *_list_exposed_successors(step, stolen)])

    now = step.world.clock.now()
    for key in stolen.values():
        yield "4: no service presents a stolen key"
        for serial in step.ledger.told.certificates.intersection(key.certificates):
            if pki.is_self_issued(key.certificates[serial]):
                yield "4: a stolen self-signed key is out of service"
            elif key.certificates[serial].not_valid_after_utc > now:
                require(step.after.is_revoked(serial), "4: not revoked", f"a certificate of {key.name} is still valid")
                yield "4: a stolen key's certificate is revoked"


def check_status_shows_unfinished_incidents(step: Transition) -> Iterator[str]:
    """Require that the status asks for an incident's playbook while it has work left, and not once it has succeeded."""
    if step.run.playbook not in ("compromise", "retire_host") or step.run.check_mode or step.is_mistyped:
        return
    if not step.world.vault_path.exists():
        return
    status = drill.read_status_file(step.world)
    if status["stale"]:
        return
    subjects = set()
    for row in status["next"]:
        if f"keyops.lifecycle.{step.run.playbook} " in (row["command"] or ""):
            subjects.update(re.split("[ ,=]", row["command"]))

    variables = step.run.variables
    host = variables.get("keyops_compromised_host")
    if step.outcome.succeeded:
        retired = variables.get("keyops_host", [])
        if isinstance(retired, str):
            retired = retired.split(",")
        named = {*variables.get("keyops_compromised_keys", ()), host, *retired}
        require(subjects.isdisjoint(named - {""}), "4: never finished", f"the status still asks for {status['next']}")
        yield "4: a finished incident leaves the status"
    elif step.run.playbook == "compromise":
        if host and step.after.vault.is_out_of_service(host) and not variables.get("keyops_rebuilt"):
            is_shown = host in subjects or _is_retired(step, host)
            require(is_shown, "4: unfinished", f"the status hides that {host} is compromised")
            yield "4: the status shows a compromised host"
        for key in step.ledger.keys.values():
            if step.after.vault.has(f"freezes/ban/{key.key_id}") and _has_valid_certificate(step, key):
                require(key.key_id in subjects, "4: unfinished", f"the status hides a valid certificate of {key.name}")
                yield "4: the status shows a stolen key's valid certificate"


def _is_retired(step: Transition, host: str) -> bool:
    reports = [content for path, content in step.after.vault.objects.items() if path.startswith("freezes/host/")]
    return any(report["host"] == host and report["state"] == "retired" for report in map(json.loads, reports))


def _has_valid_certificate(step: Transition, key: Key) -> bool:
    """Return whether a CA's certificate for a key is unexpired, and neither on the CRL nor noted as revoked."""
    for serial in step.ledger.told.certificates.intersection(key.certificates) - step.after.ever_revoked:
        certificate = key.certificates[serial]
        digest = certificate.fingerprint(hashes.SHA256()).hex()
        is_noted = any(path.endswith(digest) for path in step.after.vault.objects)
        is_expired = certificate.not_valid_after_utc <= step.world.clock.now()
        if not (is_noted or is_expired or pki.is_self_issued(certificate)):
            return True
    return False


def check_stolen_keys_stay_unused(step: Transition) -> Iterator[str]:
    """Require that a stolen key gets no new certificate, and that no run succeeds while a service presents it again."""
    stolen = step.ledger.told.stolen
    if not stolen or step.is_mistyped:
        return
    for key, _certificate in step.list_new_certificates():
        require(key.key_id not in stolen, "4: certified again", f"{key.name} was stolen, and has a new certificate")
    if step.run.includes("provision", "rotate", "compromise"):
        for path in _list_key_paths(step):
            key = step.after.find_key(path)
            is_restored = key is not None and key.key_id in stolen and step.before.find_key(path) is not key
            require(not is_restored, "4: restored", f"the run has put a stolen key into {path}")
    if step.is_success_of("provision", "rotate"):
        _require_not_presented(step, step.list_hosts(), stolen)
        yield "4: a stolen key stays out of use"


def _list_key_paths(step: Transition) -> Iterator[str]:
    for host in step.world.hosts:
        yield from (item["key"] for item in host.list_present_items().values())


def _list_exposed_successors(step: Transition, stolen: Collection[str]) -> Iterator[str]:
    """Yield the IDs of the successors that were beside a stolen key when its theft was first reported."""
    for path in _list_key_paths(step):
        key = step.before.find_key(path)
        successor = step.before.find_key(locations.locate_successor(path))
        if key and successor and key.key_id in stolen and not step.before.vault.has(f"freezes/ban/{key.key_id}"):
            yield successor.key_id


def _require_not_presented(step: Transition, hosts: list[Host], stolen: Collection[str]) -> None:
    for host in hosts:
        if host.is_out_of_service or step.after.vault.is_out_of_service(host.name):  # it is never contacted
            continue
        for name in serving.list_serving_keys(host):
            if step.run.playbook != "compromise" and not step.sees(host.items[name]):
                continue
            key_id = pki.compute_key_id(serving.read_served_chain(host, name)[0].public_key())
            require(key_id not in stolen, "4: stolen key", f"the service of {name} on {host.name} still presents it")


def check_revocations_last(step: Transition) -> Iterator[str]:
    """Require that every new CRL has each unexpired certificate that was ever revoked."""
    if step.after.crl is None or step.after.crl == step.before.crl:
        return
    for serial, certificate in step.ledger.revoked.items():
        if step.is_mistyped and serial not in step.before.revoked:
            continue  # only the right vault knows of it
        if certificate.not_valid_after_utc > step.world.clock.now():
            require(serial in step.after.revoked, "4: revocation lost", f"the new CRL lacks {certificate.subject}")
            yield "4: a revocation is on a new CRL"


def check_retirement(step: Transition) -> Iterator[str]:
    """Require that ``retire_host`` revokes no certificate of a key that another host or a person is known to use."""
    if step.run.playbook != "retire_host" or step.run.check_mode:
        return
    newly_revoked = step.after.revoked - step.before.ever_revoked
    for host in step.world.hosts:
        if host.name in step.run.list_named_hosts():
            if step.is_mistyped or step.after.vault.is_out_of_service(host.name):  # otherwise it has failed its check
                continue
        elif host.is_out_of_service:
            continue
        for name, item in host.list_present_items().items():
            key = step.after.find_key(item["key"])
            if key and (host.directory, key.key_id) in step.ledger.told.users:
                is_spared = newly_revoked.isdisjoint(key.certificates)
                require(is_spared, "4: retirement", f"it has revoked the certificate of {name} on {host.name}")
                if any(copy.key is key and copy.host is not host for copy in step.before.copies):
                    yield "4: a retirement spares a shared key"
    for key_id in step.ledger.told.with_owners:
        key = step.ledger.keys[key_id]
        is_revoked = any(departures.was_revoked_by_run(step, serial) for serial in newly_revoked & {*key.certificates})
        require(not is_revoked, "4: retirement", f"a person still uses {key.name}")
        yield "4: a retirement spares a person's key"
    if newly_revoked:
        yield "4: a retirement revokes only its own certificates"


def check_retirement_spares_other_machines(step: Transition) -> Iterator[str]:
    """Require that ``retire_host`` removes no key or receipt from the machine that has taken over a host's address."""
    if step.run.playbook != "retire_host" or step.is_mistyped:
        return
    removed = step.before.files.keys() - step.after.files.keys()
    for name, host in step.world.stale_entries.items():
        for copy in step.before.copies:
            if copy.host is host and not step.before.vault.has(f"freezes/ban/{copy.key.key_id}"):
                detail = f"the retirement of {name} has removed {copy.key.name} from {host.name}"
                require(copy.path not in removed, "4: wrong machine", detail)
        has_lost_receipts = any(path.startswith(f"{host.disk}/state/receipts/") for path in removed)
        require(not has_lost_receipts, "4: wrong machine", f"{host.name} has lost its receipts")
        yield f"4: a retirement that {'ends' if step.outcome.succeeded else 'fails'} on another machine spares its keys"
