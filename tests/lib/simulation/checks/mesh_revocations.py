# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A revocation by a private CA reaches every member that can be reached, and is never undone."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from cryptography import x509

from simulation import locations
from simulation.checks.mesh_views import (
    find_error,
    has_mismatched_certificate,
    has_new_trust_files,
    is_reached,
    list_keys,
    read_crls,
    read_loaded,
)
from simulation.checks.transition import Transition, require
from simulation.hosts import Host
from simulation.ledger import Copy, Key, State
from simulation.mesh import MEMBER_KEY

_TIERS = ("member", "intermediate", "root")


def check_thieves_are_rejected(step: Transition) -> Iterator[str]:
    """Require that the members reject every chain that was ever served or delivered, and that has a stolen key."""
    if not step.world.mesh or not step.is_success_of("compromise", "rotate") or step.run.limit:
        return
    stolen = step.ledger.told.stolen.union(key.key_id for key in step.list_reported_keys())
    for chain in _list_unexpired_chains(step):
        for tier, key in zip(_TIERS, list_keys(step, chain)):
            for server in step.world.mesh.members if key.key_id in stolen else ():
                error = find_error(step, step.after, server, chain)
                require(error, "mesh: thief accepted", f"{server.name} accepts the stolen {tier} key {key.name}")
                yield f"mesh: OpenSSL rejects a stolen {tier} key{' as revoked' if 'revoked' in error else ''}"


def check_theft_reaches_members(step: Transition) -> Iterator[str]:
    """Require that even a failed ``compromise`` makes each member that it reaches reject the key, if its CA answers."""
    if not step.world.mesh or step.run.playbook != "compromise" or step.is_mistyped:
        return
    members = [member for member in step.world.mesh.members if is_reached(step, member)]
    reported = step.list_reported_keys()
    for chain in _list_unexpired_chains(step):
        keys = list_keys(step, chain)
        for tier, key, issuer in zip(_TIERS, keys, [*keys[1:], keys[-1]]):
            if key not in reported or not can_sign(step, step.before, issuer):
                continue
            if _awaits_replacement(step, key):
                require(not step.outcome.succeeded, "mesh: theft ignored in silence", key.name)
                continue
            for server in members:
                if has_mismatched_certificate(step, server):
                    is_named = f"{server.items[MEMBER_KEY]['key']}: its services cannot load" in step.outcome.screen
                    require(is_named and not step.outcome.succeeded, "mesh: theft ignored in silence", server.name)
                    continue
                error = find_error(step, step.after, server, chain)
                require(error, "mesh: theft ignored", f"{server.name} accepts the stolen {tier} key {key.name}")
                yield f"mesh: a compromise that {'succeeds' if step.outcome.succeeded else 'fails'} reaches a member"


def _awaits_replacement(step: Transition, key: Key) -> bool:
    """Return whether a reachable host still uses a key, so that its revocation waits (docs/how-to/stolen-key.md)."""
    for host in step.world.list_all_hosts():
        if host.is_reachable and any(step.after.find_key(item["key"]) is key for item in host.items.values()):
            return "Fix what prevented the rotation" in step.outcome.message
    return False


def check_revoked_peers_stay_rejected(step: Transition) -> Iterator[str]:
    """Require that no run, even a failed or killed one, makes a member accept a revoked chain that it has rejected."""
    if not step.world.mesh:
        return
    members = [member for member in step.world.mesh.members if has_new_trust_files(step, member)]
    if not members:
        return
    serials = _list_serials(_list_crls(step.before, step.world.mesh.hosts))
    for chain in _list_unexpired_chains(step):
        keys = list_keys(step, chain)
        is_revoked = any(link.serial_number in serials for link in x509.load_pem_x509_certificates(chain))
        if not is_revoked and step.ledger.told.stolen.isdisjoint(key.key_id for key in keys):
            continue
        for server in members:
            if find_error(step, step.before, server, chain) and not _has_missed_revocation(step, server, chain):
                error = find_error(step, step.after, server, chain)
                require(error, "mesh: revocation undone", f"{server.name} accepts {keys[0].name} again")
                yield "mesh: a revoked chain stays rejected"


def _has_missed_revocation(step: Transition, server: Host, chain: bytes) -> bool:
    """Return whether only expired CRLs made a member reject a chain, whose CA key is lost, and the run says so."""
    issuer = list_keys(step, chain)[1]
    serial = x509.load_pem_x509_certificate(chain).serial_number
    loaded = read_crls(read_loaded(step.before, server, "crl_file"))
    has_expired = any(crl.next_update_utc <= step.world.clock.now() for crl in loaded)
    is_lost = not any(copy.key is issuer for copy in step.after.copies)
    path = server.items[MEMBER_KEY]["crl_file"]
    reports = (f"{path} is not up to date: there is no CRL of", f"{path} keeps a CRL of")
    is_named = any(report in step.outcome.message for report in reports)
    return has_expired and serial not in _list_serials(loaded) and is_lost and is_named


def check_crls_of_one_name_agree(step: Transition) -> Iterator[str]:
    """Require that a CRL lists all revocations under its issuer's name, because GnuTLS keeps only one for each name.

    A CRL that a run signs must have the earlier ones. One in a new ``crl_file`` must have all of that file, unless its
    key can no longer sign. Neither is demanded of a CA whose host lacks the records.
    """
    mesh = step.world.mesh
    if not mesh:
        return
    earlier = _list_crls(step.before, mesh.hosts)
    for crl in _list_crls(step.after, mesh.hosts):
        if crl not in earlier:
            yield from _require_revocations(step, crl, _list_serials(earlier), "a new CRL")

    changed = step.list_changed_files()
    for member in mesh.members:
        path = member.items[MEMBER_KEY]["crl_file"]
        if path not in changed or not is_reached(step, member):
            continue
        crls = read_crls(step.after.files[path])
        for crl in crls:
            if can_sign(step, step.after, step.ledger.find_issuer(crl)):
                yield from _require_revocations(step, crl, _list_serials(crls), f"a CRL on {member.name}")


def _require_revocations(
    step: Transition, crl: x509.CertificateRevocationList, serials: set[int], description: str
) -> Iterator[str]:
    """Require that a CRL lists those unexpired certificates with these serial numbers that name its issuer."""
    signer = step.ledger.find_issuer(crl)
    listed = _list_serials([crl])
    hosts = [copy.host for copy in step.after.copies if copy.key is signer]
    serials = serials & _list_serials(_list_crls(step.before, hosts) + _list_crls(step.after, hosts))
    for key in step.ledger.keys.values():
        for serial in serials.intersection(key.certificates):
            certificate = key.certificates[serial]
            if certificate.issuer != crl.issuer or certificate.not_valid_after_utc < step.world.clock.now():
                continue
            require(serial in listed, "mesh: incomplete CRL", f"{description}, by {signer.name}, lacks {key.name}")
            revoker = "its own key" if step.ledger.find_issuer(certificate) is signer else "another key of its name"
            yield f"mesh: a CRL lists a revocation by {revoker}"


def can_sign(step: Transition, state: State, key: Key) -> bool:
    """Return whether a CA's key, current or former, is on a host that declares it and answers, and is not banned."""
    hosts = [copy.host for copy in state.copies if copy.key is key and _is_declared(copy)]
    return any(host.is_reachable for host in hosts) and not state.vault.has(f"freezes/ban/{key.key_id}")


def _is_declared(copy: Copy) -> bool:
    return any(locations.belongs_to(copy.path, item) for item in copy.host.items.values())


def _list_unexpired_chains(step: Transition) -> list[bytes]:
    now = step.world.clock.now()
    chains = [*step.ledger.mesh_chains, *step.ledger.people_chains.values()]
    return [chain for chain in chains if now <= x509.load_pem_x509_certificate(chain).not_valid_after_utc]


def _list_crls(state: State, hosts: Iterable[Host]) -> list[x509.CertificateRevocationList]:
    """Return the CRLs in the hosts' records and trust files."""
    directories = tuple(f"{host.keys_dir}/" for host in hosts)
    crls = []
    for path, content in state.files.items():
        if path.startswith(directories) and path.endswith(("/crl.pem", ".crl")):
            crls += read_crls(content)
    return crls


def _list_serials(crls: Iterable[x509.CertificateRevocationList]) -> set[int]:
    serials = set()
    for crl in crls:
        serials.update(entry.serial_number for entry in crl)
    return serials
