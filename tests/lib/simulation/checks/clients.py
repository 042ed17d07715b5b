# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""After a successful run, every client that worked still works.

A service's client has the root and the names with which it worked before the run, and reads the published CRL. An
application has stored data, which only the key that was at its path can decrypt. The exceptions are what the operator
has ordered, and a revocation.

A failed run may leave a service down or a CRL unpublished. It may not take away a client's root, name or key, because
the next successful run would hide that. The members of a private CA have their own clients (mesh.py).
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator

from cryptography import x509

from simulation import pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host, is_for_decryption
from simulation.ledger import Key, State

Chain = list[x509.Certificate]


def check_clients_keep_working(step: Transition) -> Iterator[str]:
    """Require that each service's client still gets an answer, trusts the certificate, and finds its names."""
    for host, name, item in _list_items(step):
        old, new = (_read_served_chain(state, host, name) for state in (step.before, step.after))
        root = _find_root(step, old)
        if root is None:
            continue
        client = f"the client of {name} on {host.name}"
        if not new:
            require(not step.outcome.succeeded, "client: no service", f"{client} gets no answer")
        elif new == old:
            yield "client: gets the same certificate"
        elif _is_revoked(step, _find_key(step, old[0])):
            yield "client: excused by a revocation"
        elif step.after.files.get(item["certificate"]) not in step.ledger.chainless_files:
            yield _check_trust(step, host, item, client, root, old, new)
            yield from _check_names(step, item, client, old[0], new[0])


def check_clients_read_a_current_crl(step: Transition) -> Iterator[str]:
    """Require a published CRL with every revocation after a run that renews or revokes, unless the site is silent."""
    crl = step.after.crl
    has_revoked = bool(step.after.revoked - step.before.revoked)
    is_in_charge = step.is_success_of("rotate") or (has_revoked and step.is_success_of(step.run.playbook))
    if crl is None or not is_in_charge or step.world.is_ca_behind_tasks:
        return
    urls = set()
    for host, name, item in _list_items(step):
        chain = _read_served_chain(step.after, host, name)
        is_in_run = host in step.list_hosts() and step.sees(item) and "issuer" not in item
        if chain and chain[0].issuer == crl.issuer and (is_in_run or has_revoked):
            urls.update(pki.list_crl_urls(chain[0]))
    for url in sorted(urls):
        yield _check_published_crl(step, url)


def check_stored_data_stays_readable(step: Transition) -> Iterator[str]:
    """Require that each decryption key is still where its application reads it."""
    for host, name, item in _list_items(step):
        if "match" in item or "usage" not in item or not is_for_decryption(item):
            continue
        kept = _list_keys(step.after, item)
        for key in _list_keys(step.before, item):
            if key in kept:
                path = item.get("certificate")
                is_renewed = step.before.files.get(path) not in (None, step.after.files.get(path))
                yield f"client: reads its data{' after a renewal' if is_renewed else ''}"
            elif _is_revoked(step, key):
                yield "client: data is excused by a revocation"
            else:
                detail = f"the application of {name} on {host.name} cannot decrypt what it has stored for {key.name}"
                require(key.is_change_ordered, "client: stored data", detail)
                yield "client: data is excused by an order"


def _list_items(step: Transition) -> Iterator[tuple[Host, str, dict]]:
    """Yield the items that are to have clients. A mistyped inventory or command is an order of its own."""
    if step.run.check_mode or step.is_mistyped:
        return
    for host in step.world.hosts:
        is_retired = step.run.playbook == "retire_host" and host.name in step.run.list_named_hosts()
        if not (host.is_out_of_service or is_retired):
            yield from ((host, name, item) for name, item in host.list_present_items().items())


def _list_keys(state: State, item: dict) -> list[Key]:
    """Return the keys at an item's location. An age identity file can have several."""
    further = [copy for copy in state.copies if copy.path.startswith(f"{item['key']}#age-")]
    return [copy.key for copy in (*state.list_copies(item["key"]), *further)]


def _read_served_chain(state: State, host: Host, name: str) -> Chain:
    content = state.files.get(str(host.manager.get_served_path(name)))
    return pki.load_chain(content) if content else []


def _find_key(step: Transition, certificate: x509.Certificate) -> Key:
    return step.ledger.keys[pki.compute_key_id(certificate.public_key())]


def _find_root(step: Transition, chain: Chain) -> x509.Certificate | None:
    """Return the root with which a client accepts a chain now. Nobody has the root of a self-signed certificate."""
    now = step.world.clock.now()
    return next((root for root in step.world.list_roots() if chain and _verifies(chain, root, now)), None)


def _verifies(chain: Chain, root: x509.Certificate, now: datetime.datetime) -> bool:
    is_valid = all(link.not_valid_before_utc <= now <= link.not_valid_after_utc for link in chain)
    return is_valid and all(map(pki.is_issued_by, chain, [*chain[1:], root]))


def _is_revoked(step: Transition, key: Key) -> bool:
    """Return whether a key is banned, or one of its certificates was ever revoked."""
    is_banned = step.after.vault.has(f"freezes/ban/{key.key_id}") or key.key_id in step.ledger.told.stolen
    return is_banned or not step.after.ever_revoked.isdisjoint(key.certificates)


def _check_trust(
    step: Transition, host: Host, item: dict, client: str, root: x509.Certificate, old: Chain, new: Chain
) -> str:
    """Require the client's root, unless the item names an issuer, or that of a run's certificate was changed."""
    if _find_root(step, new) == root:
        return f"client: trusts a new certificate of {root.subject.rfc4514_string()}"
    has_other_default = "keyops_issuer" in {**step.world.variables, **host.variables, **step.run.variables}
    is_ordered = item.get("issuer") or (has_other_default and old[0].serial_number in step.ledger.ordered)
    trusted, issuer = root.subject.rfc4514_string(), new[0].issuer.rfc4514_string()
    require(is_ordered, "client: trust", f"{client} trusts only {trusted}, and rejects the certificate from {issuer}")
    return "client: trust is excused by an order"


def _check_names(
    step: Transition, item: dict, client: str, old: x509.Certificate, new: x509.Certificate
) -> Iterator[str]:
    """Require the client's names. An item gives up a name of another tool's certificate only with its key."""
    declared = {name.removeprefix("DNS:") for name in item.get("request", {}).get("subject_alt_name", ())}
    is_ordered = old.serial_number in step.ledger.ordered or _find_key(step, old).is_change_ordered
    for name in pki.list_host_names(old):
        if name in pki.list_host_names(new):
            yield "client: finds its name in a new certificate"
        else:
            require(is_ordered and name not in declared, "client: name", f"{client} no longer finds {name}")
            yield "client: a name is excused by an order"


def _check_published_crl(step: Transition, url: str) -> str:
    world = step.world
    if any(entry.get("place") == url for entry in world.variables.get("keyops_audit_accepted", ())):
        return "client: a CRL is excused by an acceptance"
    content = world.web_site.fetch(url)
    if content is None:
        require(not world.web_site.is_healthy, "client: CRL", "the CRL is not published")
        return "client: gets no CRL from a broken site"
    published = x509.load_der_x509_crl(content)
    is_signed = published.is_signature_valid(world.authority.certificate.public_key())
    require(is_signed, "client: CRL", "the published CRL is not the CA's")
    require(world.clock.now() < published.next_update_utc, "client: CRL", "the published CRL has expired")
    lacking = step.after.revoked.difference(entry.serial_number for entry in published)
    require(not lacking, "client: CRL", f"the published CRL lacks {len(lacking)} of the CA's revocations")
    return f"client: reads a current CRL{' with revocations' if step.after.revoked else ''}"
