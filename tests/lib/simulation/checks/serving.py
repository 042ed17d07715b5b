# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 3: after a successful rotation, every running service works for its clients."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation import pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host, is_self_signed
from simulation.ledger import State
from simulation.services import Service


def check_services_after_rotation(step: Transition) -> Iterator[str]:
    """Require a matching key and a complete, unexpired and unrevoked chain from each service, and a current CRL."""
    if not step.is_success_of("rotate"):
        return
    for host in step.list_hosts():
        for name in list_serving_keys(host):
            item = host.items[name]
            is_manual = item.get("issuer") is False
            if not step.sees(item) or (is_manual and f"{item['key']}.next" in step.after.files):
                continue
            _check_chain(step, host, name)
            if "issuer" not in item and step.after.crl is not None:
                require(step.after.crl.next_update_utc > step.world.clock.now(), "3: CRL", "the CRL has expired")
            was_renewed = step.after.files[item["certificate"]] != step.before.files.get(item["certificate"])
            yield f"3: a service presents a valid {'new' if was_renewed else 'old'} certificate"

        for name, service in host.list_services().items():
            if not step.sees(host.items[name]):
                continue
            was_running = str(host.manager.get_served_path(name)) in step.before.files
            was_running |= step.ledger.stopped_services.get((host, name)) == host.boots
            require(service.state == "active" or not was_running, "3: service", f"{name} on {host.name} is down")


def check_hung_services(step: Transition) -> Iterator[str]:
    """Require that an action beyond its deadline gets no second one, and fails a rotation that names its service."""
    for host in step.list_hosts():
        for name in host.manager.list_names():
            service = host.manager.read(name)
            if not service.job:
                continue
            subject = f"{name} on {host.name}"
            require(not service.overlaps, "3: overlap", f"{subject} got a second action while the first was running")
            require(not step.is_success_of("rotate"), "3: hung", f"the run succeeds although {subject} hangs")
            if service.fault == "outlasts" and not step.fault:
                is_named = f"{name} NOT notified" in step.outcome.screen
                require(is_named, "3: hung", f"the summary does not name {subject}")
            yield f"3: {step.run.playbook} leaves a hung service alone"


def check_old_key_stays_while_served(step: Transition) -> Iterator[str]:
    """Require that no run removes a key which a service can be seen to present after it has ignored its reload."""
    if step.is_mistyped or not step.run.includes("provision", "rotate", "compromise"):
        return
    for host in step.list_hosts():
        for name, service in host.list_services().items():
            item = host.list_present_items().get(name)
            if not (item and service.state == "active" and service.is_stale and _is_observable(host, name, service)):
                continue
            key_id = pki.compute_key_id(read_served_chain(host, name)[0].public_key())
            if _has_key_file(step.before, host, key_id) and not _is_replaced_twice(step, item, key_id):
                detail = f"the run has removed the key that the service of {name} on {host.name} still presents"
                require(_has_key_file(step.after, host, key_id), "3: old key removed", detail)
                yield "3: a key stays while a service that has ignored its reload presents it"


def _is_observable(host: Host, name: str, service: Service) -> bool:
    """Return whether a run can see which certificate a service presents for a key."""
    return bool(host.items[name].get("verify")) or service.has_sockets


def _is_replaced_twice(step: Transition, item: dict, key_id: str) -> bool:
    """Return whether the run has replaced the successor of a key too, after which nothing can restore that key."""
    before, after = (state.find_key(item["key"]) for state in (step.before, step.after))
    return before is not None and after is not None and before.key_id not in (key_id, after.key_id)


def _has_key_file(state: State, host: Host, key_id: str) -> bool:
    return any(copy.store == host.disk and copy.key.key_id == key_id for copy in state.copies)


def list_serving_keys(host: Host) -> list[str]:
    """Return the names of the keys of running services, except where nothing reveals that a reload was ignored."""
    names = []
    for name, service in host.list_services().items():
        is_hidden = service.is_stale and not _is_observable(host, name, service)
        if service.state == "active" and not is_hidden:
            names.append(name)
    return names


def read_served_chain(host: Host, name: str) -> list[x509.Certificate]:
    """Return the certificates that a running service presents for a key."""
    return x509.load_pem_x509_certificates(host.manager.get_served_path(name).read_bytes())


def _check_chain(step: Transition, host: Host, name: str) -> None:
    subject = f"the service of {name} on {host.name}"
    chain = read_served_chain(host, name)
    key = step.after.find_key(host.items[name]["key"])
    is_matching = key is not None and key.key_id == pki.compute_key_id(chain[0].public_key())
    require(is_matching, "3: key", f"{subject} presents another key than the one in its file")
    installed = x509.load_pem_x509_certificates(step.after.files[host.items[name]["certificate"]])
    require(chain[0] == installed[0], "3: outdated", f"{subject} has not loaded its new certificate")
    is_revoked = chain[0].serial_number in step.ledger.revoked and _can_see_revocation(step, chain[0])
    require(not is_revoked, "3: revoked", f"{subject} presents a revoked certificate")

    if step.after.files[host.items[name]["certificate"]] in step.ledger.chainless_files:
        # The archive has no chain (roles/recovery/README.md). Such a key never does a TLS handshake.
        chain[1:] = [step.world.authority.certificate]

    anchor = step.world.find_ca(chain[0]).root
    if pki.is_self_issued(chain[0]):
        require(is_self_signed(host.items[name]), "3: placeholder", f"{subject} presents a self-signed certificate")
        anchor = chain[0]

    now = step.world.clock.now()
    for certificate, issuer in zip(chain, [*chain[1:], anchor]):
        is_valid = certificate.not_valid_before_utc <= now <= certificate.not_valid_after_utc
        require(is_valid, "3: expired", f"{subject} presents an expired certificate of {certificate.subject}")
        require(certificate.issuer == issuer.subject, "3: chain", f"{subject} presents an incomplete chain")
        certificate.verify_directly_issued_by(issuer)


def _can_see_revocation(step: Transition, certificate: x509.Certificate) -> bool:
    """Return False if only a CA on another host knows of a revocation, because the vault was restored since."""
    is_forgotten = certificate.serial_number not in step.ledger.told.revocations
    return step.world.is_ca_on_controller or not is_forgotten
