# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The members of a private CA accept each other. OpenSSL decides, from what the services have read."""

from __future__ import annotations

import itertools
from collections.abc import Iterator

from cryptography import x509

from simulation import pki
from simulation.checks.mesh_views import (
    find_error,
    get_key,
    has_mismatched_certificate,
    has_new_trust_files,
    is_reached,
    list_keys,
    read_crls,
    read_loaded,
)
from simulation.checks.transition import Transition, require
from simulation.ledger import Key
from simulation.mesh import MEMBER_KEY


def check_members_accept_each_other(step: Transition) -> Iterator[str]:
    """Require handshakes in both directions after a rotation. After a root's new key, a warning is enough."""
    if not step.world.mesh or not step.is_success_of("rotate") or step.run.limit:
        return
    for server, client in itertools.permutations(step.world.mesh.members):
        chain = read_loaded(step.after, client, MEMBER_KEY)
        if not chain or not read_loaded(step.after, server, MEMBER_KEY):
            continue
        if _is_under_former_root(step, chain):
            is_named = client.items[MEMBER_KEY]["key"] in step.outcome.screen
            is_named |= step.world.mesh.intermediate.item["key"] in step.outcome.screen
            if is_named:
                yield "mesh: a warning names a certificate under a former root key"
                continue
            # Only the root can report its new key. While it is switched off, the handshake must work instead.
            is_off = not step.world.mesh.root_host.is_reachable
            require(is_off, "mesh: no warning", f"{client.name} has a certificate under a former root key")
        error = find_error(step, step.after, server, chain)
        require(error is None, "mesh: handshake", f"{server.name} rejects {client.name}: {error}")
        power = "on" if step.world.mesh.root_host.is_reachable else "off"
        yield f"mesh: OpenSSL accepts a peer while the root is {power}"


def check_handshakes_keep_working(step: Transition) -> Iterator[str]:
    """Require that no run, even a failed or killed one, makes a member reject a peer whose chain has no stolen key.

    Only a certificate from the run itself may be rejected, by a member that the run could not update.
    """
    if not step.world.mesh:
        return
    for server, client in itertools.permutations(step.world.mesh.members):
        before = read_loaded(step.before, client, MEMBER_KEY)
        after = read_loaded(step.after, client, MEMBER_KEY)
        if not before or not after or (before == after and not has_new_trust_files(step, server)):
            continue
        if any(key.is_stolen for key in list_keys(step, before)) or find_error(step, step.before, server, before):
            continue
        if before != after and (not is_reached(step, server) or has_mismatched_certificate(step, server)):
            continue
        error = find_error(step, step.after, server, after)
        require(error is None, "mesh: outage", f"{server.name} now rejects {client.name}: {error}")
        yield f"mesh: a handshake still works after a run that {'succeeds' if step.outcome.succeeded else 'fails'}"


def _is_ca_key(step: Transition, key: Key) -> bool:
    """Return whether a key is a CA's. With ``lost: replace``, a root's mistyped item has one that the model lacks."""
    paths = [copy.path for copy in step.after.copies if copy.key is key and copy.host not in step.world.mesh.members]
    return key.is_ca or any(path.endswith(".kye") for path in paths)


def check_trust_files(step: Transition) -> Iterator[str]:
    """Require that no run, even a killed one, gives a member a foreign root or an older CRL."""
    if not step.world.mesh:
        return
    changed = step.list_changed_files()
    for member in step.world.mesh.members:
        item = member.items[MEMBER_KEY]
        if item["ca_file"] in changed:
            for root in x509.load_pem_x509_certificates(step.after.files[item["ca_file"]]):
                is_declared = pki.is_self_issued(root) and _is_ca_key(step, get_key(step, root))
                require(is_declared, "mesh: foreign root", f"{member.name} trusts {root.subject}")
                yield "mesh: a new ca_file has only roots"
        if item["crl_file"] in changed:
            earlier = _index_crls(step.before.files.get(item["crl_file"], b""))
            for issuer, crl in _index_crls(step.after.files[item["crl_file"]]).items():
                is_current = crl.last_update_utc >= earlier.get(issuer, crl).last_update_utc
                require(is_current, "mesh: older CRL", f"{member.name} has got one of {crl.issuer}")
                yield "mesh: a new crl_file has no older CRL"


def check_offline_root_is_not_missed(step: Transition) -> Iterator[str]:
    """Require that ``rotate`` and ``audit`` do not fail for the absent host of an offline root, until an expiry."""
    mesh = step.world.mesh
    if not mesh or mesh.root_host.is_reachable or not step.run.includes("rotate", "audit") or step.fault:
        return
    for failure in step.outcome.failures:
        is_missed = failure.get("unreachable") and failure["host"] == mesh.root_host.name
        require(
            not is_missed or _is_root_overdue(step), "mesh: offline root", f"{step.run.playbook} fails for its host"
        )
    if step.outcome.succeeded and not step.run.limit:
        yield f"mesh: {step.run.playbook} succeeds without the root"


def _is_root_overdue(step: Transition) -> bool:
    """Return whether a root's certificate or its CRL has expired, or its files have not followed its item."""
    host = step.world.mesh.root_host
    if host in step.world.mesh.awaited_files:
        return True
    certificates = [step.after.files[item["certificate"]] for item in host.items.values()]
    expiries = [x509.load_pem_x509_certificate(content).not_valid_after_utc for content in certificates]
    for item in host.items.values():
        key_id = step.after.find_key(item["key"]).key_id
        crls = read_crls(step.after.files.get(f"{host.keys_dir}/ca-records/{key_id[:16]}/crl.pem", b""))
        expiries += [crl.next_update_utc for crl in crls]
    return min(expiries) <= step.world.clock.now()


def _is_under_former_root(step: Transition, chain: bytes) -> bool:
    """Return whether a chain ends in a root key that is no longer in use, and that is not banned."""
    root = list_keys(step, chain)[-1]
    in_use = [step.after.find_key(item["key"]) for item in step.world.mesh.root_host.items.values()]
    return all(in_use) and root not in in_use and root.key_id not in step.ledger.told.stolen


def _index_crls(content: bytes) -> dict[tuple[bytes, x509.Name], x509.CertificateRevocationList]:
    return {(pki.read_issuer_id(crl), crl.issuer): crl for crl in read_crls(content)}
