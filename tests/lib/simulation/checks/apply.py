# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The promises of ``apply`` beyond those of ``provision`` and ``rotate``, which it must keep too."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from simulation import locations, pki
from simulation.checks import overdue
from simulation.checks.transition import Transition, require
from simulation.hosts import Host, is_self_signed
from simulation.ledger import State


def check_host_matches_its_items(step: Transition) -> Iterator[str]:
    """Require of a successful run each item's key, algorithm, names and issuer, unless the run names the key."""
    if not step.is_success_of("apply"):
        return
    for host, item in _list_items(step):
        if host.is_out_of_service or step.is_skipped(item):
            continue
        difference = _find_difference(step, host, item)
        if difference is None:
            yield f"apply: {'an absent' if item.get('state') == 'absent' else 'a'} key matches its item"
        else:
            require(_is_explained(step, item), "apply: differs", f"{item['key']} on {host.name} {difference}")
            yield f"apply: a warning names a key that {difference}"


def check_vanished_keys_are_not_replaced(step: Transition) -> Iterator[str]:
    """Require that neither apply nor provision, even if it fails, replaces a key unasked whose certificate remains."""
    if not step.run.includes("provision") or step.is_mistyped:
        return
    for host, item in _list_items(step):
        certificate = _read_leaf(step.before, item.get("certificate"))
        if certificate is None or item.get("state") == "absent" or step.before.find_key(item["key"]):
            continue
        key = step.after.find_key(item["key"])
        is_new = key is not None and all(copy.key is not key for copy in step.before.copies)
        # The same run may replace the recovered key for a reason of its own, and then keeps it as a predecessor.
        vanished_id = pki.compute_key_id(certificate.public_key())
        is_back = any(
            copy.key.key_id == vanished_id and copy.path.startswith(item["key"]) for copy in step.after.copies
        )
        is_recovered = is_new and (is_back or step.before.vault.is_archived(key.key_id))
        if is_recovered and step.run.variables.get("keyops_apply_recover"):
            yield "a vanished key is recovered"
            continue
        is_banned = step.before.vault.has(f"freezes/ban/{vanished_id}")
        is_requested = item.get("lost") == "replace" or is_banned
        require(is_requested or not is_new, "1: lost key replaced", f"{item['key']} on {host.name}")
        yield f"a vanished key is {'replaced on request' if is_new else 'not replaced'}"


def check_certificates_are_ordered_once(step: Transition) -> Iterator[str]:
    """Require at most one order for each item. After a success, every order must be in an item's file."""
    if step.run.playbook != "apply" or step.is_mistyped or (step.fault and step.fault.kind == "second_run"):
        return
    items = [item for _host, item in _list_items(step) if "certificate" in item]
    orders = step.orders

    # If the replacement of an overdue key fails after its order, the present key gets a certificate too.
    is_rescue = not step.outcome.succeeded and any(overdue.is_overdue(step, step.before, item) for item in items)
    allowed = 2 if is_rescue else 1
    require(len(orders) <= allowed * len(items), "apply: ordered twice", f"{len(orders)} for {len(items)} items")
    declared = Counter(item.get("request", {}).get("subject") for item in items)
    for subject, count in Counter(order.subject.rfc4514_string() for order in orders).items():
        require(
            count <= allowed * declared.get(subject, count), "apply: ordered twice", f"{count} orders for {subject}"
        )
        yield "apply: a certificate is ordered once"

    if step.outcome.succeeded:
        paths = [f"{item['certificate']}{suffix}" for item in items for suffix in ("", ".next")]
        installed = [_read_leaf(step.after, path) for path in paths]
        for order in orders:
            is_used = order in installed or _has_yielded_to_sharer(order, installed)
            require(is_used, "apply: unused order", order.subject.rfc4514_string())


def _has_yielded_to_sharer(order: x509.Certificate, installed: list[x509.Certificate | None]) -> bool:
    """Return whether several hosts have a decryption key, for which each orders, and all take the same certificate."""
    of_key = [leaf for leaf in installed if leaf and leaf.public_key() == order.public_key()]
    return pki.allows_encryption(order) and len(of_key) > len(set(of_key))


def _list_items(step: Transition) -> Iterator[tuple[Host, dict]]:
    """Yield the run's items of single keys, on all hosts within its limit."""
    for host in step.world.list_all_hosts():
        if step.run.limit in (None, host.name):
            yield from ((host, item) for item in host.items.values() if "match" not in item and step.sees(item))


def _find_difference(step: Transition, host: Host, item: dict) -> str | None:
    """Return how a key differs from its item after the run."""
    key = step.after.find_key(item["key"])
    if item.get("state") == "absent":
        is_shared = locations.is_on_token(item["key"]) and host.token.is_shared
        return "is still there" if key and not is_shared else None
    if key is None:
        exported = [entry["key"] for export in host.variables.get("keyops_exports", ()) for entry in export["keys"]]
        return None if item["key"] in exported else "is missing"

    certificate = _read_leaf(step.after, item.get("certificate"))
    if certificate is None:
        return "has no certificate" if "request" in item and item.get("issuer") is not False else None
    if pki.compute_key_id(certificate.public_key()) != key.key_id:
        return "has another key's certificate"
    if "algorithm" in item and _name_algorithm(certificate.public_key()) != item["algorithm"].replace("-", ""):
        return "has another algorithm"
    return None if item.get("issuer") is False else _compare_certificate(certificate, item)


def _compare_certificate(certificate: x509.Certificate, item: dict) -> str | None:
    if pki.is_self_issued(certificate) != is_self_signed(item):
        return "has another issuer"
    declared = {name.partition(":")[2] for name in item.get("request", {}).get("subject_alt_name", ())}
    extensions = [extension.value for extension in certificate.extensions]
    names = next((value for value in extensions if isinstance(value, x509.SubjectAlternativeName)), ())
    return None if declared <= {str(name.value) for name in names} else "lacks a name"


def _name_algorithm(public_key: object) -> str:
    """Return the value of the option ``algorithm`` for a key, without its hyphens."""
    if isinstance(public_key, ec.EllipticCurvePublicKey):
        return f"ecp{public_key.key_size}"
    if isinstance(public_key, rsa.RSAPublicKey):
        return f"rsa{public_key.key_size}"
    return type(public_key).__name__.removesuffix("PublicKey").lower()


def _is_explained(step: Transition, item: dict) -> bool:
    """Return whether a warning names the item's key or certificate."""
    paths = [item[option] for option in ("key", "certificate") if option in item]
    return any(path in warning for warning in step.outcome.warnings for path in paths)


def _read_leaf(state: State, path: str | None) -> x509.Certificate | None:
    content = state.files.get(path, b"")
    return x509.load_pem_x509_certificates(content)[0] if b"-----END CERTIFICATE-----" in content else None
