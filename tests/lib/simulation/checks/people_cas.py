# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""People's certificates have current CRLs, and the members of their CA accept exactly those that are valid."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation.checks import deliveries
from simulation.checks.mesh_revocations import can_sign
from simulation.checks.mesh_views import find_error, has_new_trust_files, list_keys, read_crls
from simulation.checks.staff import has_served_everyone
from simulation.checks.transition import Transition, require


def check_crls_are_current(step: Transition) -> Iterator[str]:
    """Require that ``people`` leaves an unexpired CRL at each CA that a person needs, and that can sign one."""
    if not has_served_everyone(step) or step.fault or step.ledger.has_unmerged_rollback:
        return
    now = step.world.clock.now()
    if not step.world.staff.has_private_ca and step.after.crl is not None and _list_valid(step):
        require(step.after.crl.next_update_utc > now, "people: CRL", "that of the fleet's CA has expired")
        yield "people: the fleet's CA has a current CRL"

    for chain in _list_valid_chains(step):
        for tier, ca in zip(("intermediate", "root"), list_keys(step, chain)[1:]):
            hosts = [copy.host for copy in step.after.copies if copy.key is ca and can_sign(step, step.after, ca)]
            for host in hosts:
                for crl in read_crls(step.after.files.get(f"{host.keys_dir}/ca-records/{ca.key_id[:16]}/crl.pem", b"")):
                    require(crl.next_update_utc > now, "people: CRL", f"that of the {tier} {ca.name} has expired")
                    yield f"people: their {tier} has a current CRL"


def check_members_keep_accepting_people(step: Transition) -> Iterator[str]:
    """Require that no run, even a failed or killed one, makes a member reject a person's valid chain."""
    if not step.ledger.people_chains or step.ledger.has_unmerged_rollback:
        return
    for server in step.world.mesh.members:
        for chain in _list_valid_chains(step) if has_new_trust_files(step, server) else ():
            if not find_error(step, step.before, server, chain):
                error = find_error(step, step.after, server, chain)
                require(error is None, "people: outage", f"{server.name} now rejects {error}")
                yield "people: a member with new files still accepts a person"


def check_members_reject_revoked_people(step: Transition) -> Iterator[str]:
    """Require that a rotation brings the revocation of a person's certificate to every member."""
    if not step.is_success_of("rotate") or step.run.limit:
        return
    for serial in step.ledger.people_chains.keys() & step.before.mesh_revoked.keys():
        chain = step.ledger.people_chains[serial]
        key, issuer, _root = list_keys(step, chain)
        if key.certificates[serial].not_valid_after_utc > step.world.clock.now() and can_sign(step, step.after, issuer):
            for server in step.world.mesh.members:
                error = find_error(step, step.after, server, chain)
                require(error, "people: revocation ignored", f"{server.name} accepts {key.name}")
                yield "people: a member rejects a revoked certificate"


def _list_valid(step: Transition) -> list[x509.Certificate]:
    """Return the usable certificates in the files with new keys that people have taken."""
    taken = [parcel for parcel in step.after.released if parcel.is_taken and not parcel.is_history]
    certificates = [certificate for parcel in taken for certificate in parcel.list_certificates()]
    return [found for found in certificates if deliveries.is_usable(step.after, found, step.world.clock.now())]


def _list_valid_chains(step: Transition) -> list[bytes]:
    """Return the chains of those from the mesh, unless a thief has one of their keys."""
    chains = [step.ledger.people_chains.get(certificate.serial_number) for certificate in _list_valid(step)]
    return [chain for chain in chains if chain and not any(key.is_stolen for key in list_keys(step, chain))]
