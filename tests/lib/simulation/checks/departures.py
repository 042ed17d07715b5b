# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Promise 4, for people: a departure ends their certificates for good, and nobody else's."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation.checks.transition import Transition, require


def check_departure(step: Transition) -> Iterator[str]:
    """Require that a departure revokes each known certificate of the person but a server's, and no other."""
    owner = step.run.variables.get("keyops_departed_owner", "").lower()
    if not owner or step.run.variables.get("keyops_returned") or not step.is_success_of("compromise"):
        return
    told = step.ledger.told
    for key_id, key_owner in told.owners.items():
        key = step.ledger.keys[key_id]
        for serial in told.certificates.intersection(key.certificates):
            if key_owner == owner and _is_for_server(key.certificates[serial]) and _is_installed(step, serial):
                require(not was_revoked_by_run(step, serial), "4: departure", f"it has revoked the server's {key.name}")
            elif key_owner == owner and key.certificates[serial].not_valid_after_utc > step.world.clock.now():
                require(step.after.is_revoked(serial), "4: departure", f"a certificate of {key.name} is still valid")
                yield "4: a former employee's certificate is revoked"
            elif (
                key_owner not in (None, owner) and owner.encode() not in key.certificates[serial].tbs_certificate_bytes
            ):
                require(
                    not was_revoked_by_run(step, serial), "4: departure", f"it has revoked {key.name} of {key_owner}"
                )


def _is_for_server(certificate: x509.Certificate) -> bool:
    extensions = {type(extension.value): extension.value for extension in certificate.extensions}
    if x509.ExtendedKeyUsage in extensions:
        return x509.OID_SERVER_AUTH in extensions[x509.ExtendedKeyUsage]
    return any(isinstance(name, x509.DNSName) for name in extensions.get(x509.SubjectAlternativeName, ()))


def _is_installed(step: Transition, serial: int) -> bool:
    """Return whether a certificate is in a host's file NAME.pem, unless the item of that name is absent."""
    for host in step.world.hosts:
        absent = host.items.keys() - host.list_present_items().keys()
        paths = [path for path in host.keys_dir.glob("*.pem") if path.stem not in absent]
        if any(serial in step.ledger.list_serials(step.before, str(path)) for path in paths):
            return True
    return False


def was_revoked_by_run(step: Transition, serial: int) -> bool:
    """Return whether the run has revoked a certificate. Any CRL also publishes what an unfinished run has recorded."""
    if serial in step.after.mesh_revoked.keys() - step.before.mesh_revoked.keys():
        return (step.world.clock.now() - step.after.mesh_revoked[serial]).total_seconds() < 30
    if serial not in step.after.revoked - step.before.ever_revoked:
        return False
    return (step.world.clock.now() - step.world.authority.read_revocation_time(serial)).total_seconds() < 30


def check_former_employees_get_nothing(step: Transition) -> Iterator[str]:
    """Require that no run gives a former employee's item a new key or a new certificate."""
    if step.is_mistyped or not step.run.includes("provision", "rotate", "compromise"):
        return
    for host in step.world.hosts:
        for name, item in host.list_present_items().items():
            if item.get("key_owner") not in step.ledger.told.departed:
                continue
            changed = [
                path for path in step.list_changed_files() if path.startswith((item["key"], item["certificate"]))
            ]
            require(not changed, "4: renewed after departure", f"{name} on {host.name} has changed")
            yield "4: a former employee's key is not renewed"


def check_keys_keep_their_owner(step: Transition) -> Iterator[str]:
    """Require that no run adds a former employee's key to another owner's history."""
    if step.is_mistyped or not step.run.includes("provision", "archive", "rotate", "compromise"):
        return
    for key_id, revisions in step.before.vault.records.items():
        owners = {revision["key_owner"] for revision in revisions}
        if not owners or not owners <= step.ledger.told.departed:
            continue
        new_owners = {revision["key_owner"] for revision in step.after.vault.records.get(key_id, ())} - owners
        require(not new_owners, "4: inherited key", f"a key of {sorted(owners)} is archived for {sorted(new_owners)}")
        yield "4: a former employee's key keeps its owner"
