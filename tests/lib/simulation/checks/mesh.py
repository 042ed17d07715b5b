# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The members of a private CA accept each other, and no thief. OpenSSL decides, from what the services have read."""

from __future__ import annotations

import itertools
import re
from collections.abc import Iterator

from cryptography import x509

from simulation import chain_verifier, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host
from simulation.ledger import Key, State
from simulation.mesh import MEMBER_KEY

_CRL = re.compile(rb"-----BEGIN X509 CRL-----[^-]+-----END X509 CRL-----")


def check_members_accept_each_other(step: Transition) -> Iterator[str]:
    """Require handshakes in both directions after a rotation. After a root's new key, a warning is enough."""
    if not step.world.mesh or not step.is_success_of("rotate") or step.run.limit:
        return
    for server, client in itertools.permutations(step.world.mesh.members):
        chain = _read_loaded(step.after, client, MEMBER_KEY)
        if not chain or not _read_loaded(step.after, server, MEMBER_KEY):
            continue
        if _is_under_former_root(step, chain):
            is_named = client.items[MEMBER_KEY]["key"] in step.outcome.screen
            is_named |= step.world.mesh.intermediate.item["key"] in step.outcome.screen
            require(is_named, "mesh: no warning", f"{client.name} has a certificate under a former root key")
            yield "mesh: a warning names a certificate under a former root key"
            continue
        error = _find_error(step, step.after, server, chain)
        require(error is None, "mesh: handshake", f"{server.name} rejects {client.name}: {error}")
        power = "on" if step.world.mesh.root_host.is_reachable else "off"
        yield f"mesh: OpenSSL accepts a peer while the root is {power}"


def check_handshakes_keep_working(step: Transition) -> Iterator[str]:
    """Require that a successful ``provision`` breaks no handshake, unless a CA's key is gone or a key is stolen."""
    if not step.world.mesh or not step.is_success_of("provision"):
        return
    for server, client in itertools.permutations(step.world.mesh.members):
        before = _read_loaded(step.before, client, MEMBER_KEY)
        if not before or _find_error(step, step.before, server, before) or _is_under_former_root(step, before):
            continue
        if any(key.is_stolen or not step.after.is_on_a_host(key) for key in _list_keys(step, before)):
            continue
        error = _find_error(step, step.after, server, _read_loaded(step.after, client, MEMBER_KEY))
        require(error is None, "mesh: outage", f"{server.name} now rejects {client.name}: {error}")
        yield "mesh: a handshake still works after provision"


def check_thieves_are_rejected(step: Transition) -> Iterator[str]:
    """Require that the members reject every chain that was ever served, and that has a stolen key."""
    if not step.world.mesh or not step.is_success_of("compromise", "rotate") or step.run.limit:
        return
    stolen = step.ledger.told.stolen.union(key.key_id for key in step.list_reported_keys())
    for chain in step.ledger.mesh_chains:
        if x509.load_pem_x509_certificate(chain).not_valid_after_utc < step.world.clock.now():
            continue
        for tier, key in zip(("member", "intermediate", "root"), _list_keys(step, chain)):
            for server in step.world.mesh.members if key.key_id in stolen else ():
                error = _find_error(step, step.after, server, chain)
                require(error, "mesh: thief accepted", f"{server.name} accepts the stolen {tier} key {key.name}")
                yield f"mesh: OpenSSL rejects a stolen {tier} key{' as revoked' if 'revoked' in error else ''}"


def check_trust_files(step: Transition) -> Iterator[str]:
    """Require that no run, even a killed one, gives a member a foreign root or an older CRL."""
    if not step.world.mesh:
        return
    changed = step.list_changed_files()
    for member in step.world.mesh.members:
        item = member.items[MEMBER_KEY]
        if item["ca_file"] in changed:
            for root in x509.load_pem_x509_certificates(step.after.files[item["ca_file"]]):
                is_declared = pki.is_self_issued(root) and _get_key(step, root).is_ca
                require(is_declared, "mesh: foreign root", f"{member.name} trusts {root.subject}")
                yield "mesh: a new ca_file has only roots"
        if item["crl_file"] in changed:
            earlier = _read_crls(step.before.files.get(item["crl_file"], b""))
            for issuer, crl in _read_crls(step.after.files[item["crl_file"]]).items():
                is_current = crl.last_update_utc >= earlier.get(issuer, crl).last_update_utc
                require(is_current, "mesh: older CRL", f"{member.name} has got one of {crl.issuer}")
                yield "mesh: a new crl_file has no older CRL"


def check_offline_root_is_not_missed(step: Transition) -> Iterator[str]:
    """Require that ``rotate`` and ``audit`` do not fail for the absent host of an offline root, until an expiry."""
    mesh = step.world.mesh
    if not mesh or mesh.root_host.is_reachable or step.run.playbook not in ("rotate", "audit") or step.fault:
        return
    for failure in step.outcome.failures:
        is_missed = failure.get("unreachable") and failure["host"] == mesh.root_host.name
        require(
            not is_missed or _is_root_overdue(step), "mesh: offline root", f"{step.run.playbook} fails for its host"
        )
    if step.outcome.succeeded and not step.run.limit:
        yield f"mesh: {step.run.playbook} succeeds without the root"


def _is_root_overdue(step: Transition) -> bool:
    """Return whether a root's certificate or its CRL has expired."""
    host = step.world.mesh.root_host
    certificates = [step.after.files[item["certificate"]] for item in host.items.values()]
    expiries = [x509.load_pem_x509_certificate(content).not_valid_after_utc for content in certificates]
    for item in host.items.values():
        key_id = step.after.find_key(item["key"]).key_id
        crls = _read_crls(step.after.files.get(f"{host.keys_dir}/ca-records/{key_id[:16]}/crl.pem", b""))
        expiries += [crl.next_update_utc for crl in crls.values()]
    return min(expiries) <= step.world.clock.now()


def _read_loaded(state: State, member: Host, name: str) -> bytes:
    return state.files.get(str(member.manager.get_served_path(name)), b"")


def _find_error(step: Transition, state: State, server: Host, chain: bytes) -> str | None:
    roots = _read_loaded(state, server, "ca_file")
    crls = _read_loaded(state, server, "crl_file")
    return chain_verifier.find_error(chain, roots, crls, step.world.clock.now())


def _get_key(step: Transition, certificate: x509.Certificate) -> Key:
    return step.ledger.keys[pki.compute_key_id(certificate.public_key())]


def _list_keys(step: Transition, chain: bytes) -> list[Key]:
    """Return the keys of a chain's member, intermediate and root."""
    member, intermediate, *_others = x509.load_pem_x509_certificates(chain)
    return [_get_key(step, member), _get_key(step, intermediate), step.ledger.find_issuer(intermediate)]


def _is_under_former_root(step: Transition, chain: bytes) -> bool:
    """Return whether a chain ends in a root key that is no longer in use, and that is not banned."""
    root = _list_keys(step, chain)[-1]
    in_use = [step.after.find_key(item["key"]) for item in step.world.mesh.root_host.items.values()]
    return all(in_use) and root not in in_use and root.key_id not in step.ledger.told.stolen


def _read_crls(content: bytes) -> dict[bytes, x509.CertificateRevocationList]:
    crls = map(x509.load_pem_x509_crl, _CRL.findall(content))
    return {pki.read_issuer_id(crl): crl for crl in crls}
