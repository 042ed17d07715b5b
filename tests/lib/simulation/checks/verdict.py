# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A run with exit status 0 has left no problem. These checks read the hosts' files."""

from __future__ import annotations

import datetime
import re
from collections.abc import Iterator

from cryptography import x509

from simulation import pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host

_PROMISE = "verdict: problem left"
#: A certificate is due in its last third, but for at most 30 days. It is overdue for half of that time.
_MAX_OVERDUE_PERIOD = datetime.timedelta(days=15)
_CRL = re.compile(rb"-----BEGIN X509 CRL-----.+?-----END X509 CRL-----", re.DOTALL)


def check_nothing_is_overdue(step: Transition) -> Iterator[str]:
    """Require that a run which renews passes only if no certificate of its items is overdue."""
    if not step.is_success_of("rotate"):
        return
    now = step.world.clock.now()
    for host, item in _list_items(step):
        leaf = _read_leaf(step, item)
        if leaf is not None:
            end = leaf.not_valid_after_utc
            overdue_period = min(_MAX_OVERDUE_PERIOD, (end - leaf.not_valid_before_utc) / 6)
            require(now < end - overdue_period, _PROMISE, f"{item['certificate']} on {host.name} is overdue")
            yield "verdict: no certificate is overdue after a success"


def check_nothing_has_expired(step: Transition) -> Iterator[str]:
    """Require that neither a run which renews nor the audit passes with an expired chain or ``crl_file``."""
    if not step.is_success_of("rotate", "audit"):
        return
    now = step.world.clock.now()
    for host, item in _list_items(step):
        if _read_leaf(step, item) is None:
            continue
        for certificate in x509.load_pem_x509_certificates(step.after.files[item["certificate"]]):
            detail = f"{certificate.subject.rfc4514_string()} in {item['certificate']} on {host.name} has expired"
            require(now < certificate.not_valid_after_utc, _PROMISE, detail)
        for block in _CRL.findall(step.after.files.get(item.get("crl_file"), b"")):
            crl = x509.load_pem_x509_crl(block)
            detail = f"the CRL of {crl.issuer.rfc4514_string()} in {item['crl_file']} on {host.name} has expired"
            require(now < crl.next_update_utc, _PROMISE, detail)
            yield f"verdict: no CRL has expired after {step.run.playbook} has passed"
        yield f"verdict: no certificate has expired after {step.run.playbook} has passed"


def check_no_banned_key_is_in_use(step: Transition) -> Iterator[str]:
    """Require that neither a run which renews nor the audit passes while an item's key is banned."""
    if not step.is_success_of("rotate", "audit"):
        return
    for host, item in _list_items(step):
        key = step.after.find_key(item["key"])
        if key is not None:
            is_banned = step.after.vault.has(f"freezes/ban/{key.key_id}")
            require(not is_banned, _PROMISE, f"{item['key']} on {host.name} is banned")
            yield f"verdict: no key is banned after {step.run.playbook} has passed"


def check_forgotten_keys_have_not_expired(step: Transition) -> Iterator[str]:
    """Require that a run which renews does not pass with the expired certificate of a key whose item has vanished."""
    if not step.is_success_of("rotate") or step.ledger.rollbacks:
        return
    for host in _list_hosts(step):
        declared = {item["key"] for item in host.items.values()}
        for (name, location), item in host.forgotten_items.items():
            leaf = _read_leaf(step, item)
            is_known = leaf is not None and name == host.name and leaf.serial_number in step.ledger.told.certificates
            if is_known and location not in declared and not _has_departed_owner(step, item):
                detail = f"{location} on {host.name} has no item, and its certificate has expired"
                require(step.world.clock.now() < leaf.not_valid_after_utc, _PROMISE, detail)
                yield "verdict: a key without an item has not expired after a success"


def _list_hosts(step: Transition) -> Iterator[Host]:
    """Yield the hosts for which a run answers, unless the operator has accepted anything."""
    if step.world.variables.get("keyops_audit_accepted"):
        return
    for host in step.world.list_all_hosts():
        is_in_run = step.run.limit in (None, host.name) and host.name not in step.world.other_slice
        if is_in_run and host.is_reachable and not host.is_out_of_service:
            yield host


def _has_departed_owner(step: Transition, item: dict) -> bool:
    """Return whether an item's owner has left. Without ``key_owner``, only the run knows that."""
    is_skipped = re.search(rf"{re.escape(item['key'])} is skipped, because \S+ has left", step.outcome.screen)
    return bool(is_skipped) or item.get("key_owner") in step.ledger.told.departed


def _list_items(step: Transition) -> Iterator[tuple[Host, dict]]:
    for host in _list_hosts(step):
        for item in host.list_present_items().values():
            if "match" not in item and step.sees(item) and not _has_departed_owner(step, item):
                yield host, item


def _read_leaf(step: Transition, item: dict) -> x509.Certificate | None:
    """Return the certificate of the key that is at an item's location. A delivered key is no longer there."""
    content = step.after.files.get(item.get("certificate"), b"")
    key = step.after.find_key(item["key"])
    if key is None or b"-----END CERTIFICATE-----" not in content:
        return None
    leaf = x509.load_pem_x509_certificates(content)[0]
    return leaf if pki.compute_key_id(leaf.public_key()) == key.key_id else None
