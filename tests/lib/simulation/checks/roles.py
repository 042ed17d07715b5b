# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Only a role's own call gives its keys a first certificate, or changes the names in one."""

from __future__ import annotations

import re
from collections.abc import Iterator

from cryptography import x509

from simulation.checks.transition import Transition, require
from simulation.hosts import Host

Names = tuple[str, frozenset[str]]

_KEY_ID = re.compile(r"\b[0-9a-f]{8,}\b")


def check_other_runs_keep_the_names(step: Transition) -> Iterator[str]:
    """Require that a run without the role certifies a role's key only with the names of its former certificate.

    If that file is gone, they must be the names of any earlier certificate. The successor of a stolen key, or of a
    departed owner's, gets those of its item if that key never had a certificate, or is stolen and shared.
    It may also get them if that key's certificate is self-signed, and a CA issues the new one.
    """
    if step.run.calls_roles:
        return
    for host, item in _list_certified_items(step):
        former = _read_leaf(step.before.files, item["certificate"])
        allowed = [_read_names(former)] if former else _list_earlier_names(step)
        for certificate in _list_new_certificates(step, item):
            names = _read_names(certificate)
            is_first = former is None and _must_replace_uncertified_key(step, item)
            may_change = is_first or _replaces_unverifiable(step, item, former, certificate)
            is_allowed = names in allowed or (may_change and _has_declared_names(certificate, item))
            require(is_allowed, "role: other names", f"{item['key']} on {host.name} is certified for {names}")
            is_changed = not _has_declared_names(certificate, item)
            yield f"role: {step.run.playbook} keeps the names{' that the role has changed' if is_changed else ''}"


def check_own_call_applies_the_names(step: Transition) -> Iterator[str]:
    """Require the names of a role's item in its certificate after the role's call, unless a person is the issuer."""
    if not (step.run.calls_roles and step.is_success_of("provision")):
        return
    for host, item in _list_certified_items(step):
        if step.run.limit not in (None, host.name) or item.get("issuer") is False or step.is_skipped(item):
            continue
        if _is_kept_for_another_tool(step, item) or _is_delivered(step, host, item):
            continue
        certificate = _read_leaf(step.after.files, item["certificate"])
        is_applied = certificate is not None and _has_declared_names(certificate, item)
        require(is_applied, "role: names not applied", f"{item['key']} on {host.name} lacks a name of its item")
        yield "role: its own call has certified a key"


def _must_replace_uncertified_key(step: Transition, item: dict) -> bool:
    key = step.before.find_key(item["key"])
    if key is None:
        return False
    if step.after.vault.has(f"freezes/ban/{key.key_id}"):
        holders = {copy.host.name for copy in step.before.copies if copy.key is key and copy.host}
        return not key.certificates or len(holders) > 1  # a shared key's certificates may all be another host's
    return not key.certificates and _has_owner_left(step, key.key_id)


def _replaces_unverifiable(
    step: Transition, item: dict, former: x509.Certificate | None, new: x509.Certificate
) -> bool:
    """Return whether a CA has certified the successor of a self-signed key that the role's call would refuse."""
    key = step.before.find_key(item["key"])
    if key is None or former is None or former.issuer != former.subject or new.issuer == new.subject:
        return False
    return step.after.vault.has(f"freezes/ban/{key.key_id}") or _has_owner_left(step, key.key_id)


def _has_owner_left(step: Transition, key_id: str) -> bool:
    if step.before.vault.has(f"freezes/departed/{key_id}"):  # a key without an archive has only this note
        return bool(step.ledger.told.departed)
    owners = {revision["key_owner"] for revision in step.before.vault.records.get(key_id, ())}
    return not owners.isdisjoint(step.ledger.told.departed)


def _is_kept_for_another_tool(step: Transition, item: dict) -> bool:
    path = item["certificate"]
    is_unchanged = step.after.files.get(path) == step.before.files.get(path)
    return is_unchanged and f"{path}: another tool installed this certificate" in step.outcome.screen


def _is_delivered(step: Transition, host: Host, item: dict) -> bool:
    exported = [key["key"] for export in host.variables.get("keyops_exports", ()) for key in export["keys"]]
    return item["key"] in exported and step.after.find_key(item["key"]) is None


def _list_certified_items(step: Transition) -> Iterator[tuple[Host, dict]]:
    for host in step.world.list_all_hosts():
        for item in host.list_present_items().values():
            if "certificate" in item and step.world.is_declared_by_role(item):
                yield host, item


def _list_new_certificates(step: Transition, item: dict) -> Iterator[x509.Certificate]:
    """Yield the certificates that the run has obtained for an item's key or its successor."""
    for path in (item["certificate"], f"{item['certificate']}.next"):
        certificate = _read_leaf(step.after.files, path)
        if certificate and certificate.serial_number not in step.before.issued:
            yield certificate


def _list_earlier_names(step: Transition) -> list[Names]:
    certificates = [certificate for key in step.ledger.keys.values() for certificate in key.certificates.values()]
    return [_read_names(other) for other in certificates if other.serial_number in step.before.issued]


def _read_leaf(files: dict[str, bytes], path: str) -> x509.Certificate | None:
    content = files.get(path, b"")
    return x509.load_pem_x509_certificates(content)[0] if b"-----END CERTIFICATE-----" in content else None


def _read_names(certificate: x509.Certificate) -> Names:
    """Return the subject and the alternative names. A CA's subject may have its key's ID, which is left out."""
    subject = _KEY_ID.sub("", certificate.subject.rfc4514_string())
    extensions = [extension.value for extension in certificate.extensions]
    alternatives = next((value for value in extensions if isinstance(value, x509.SubjectAlternativeName)), ())
    return subject, frozenset(str(name.value) for name in alternatives)


def _has_declared_names(certificate: x509.Certificate, item: dict) -> bool:
    declared = {name.partition(":")[2] for name in item.get("request", {}).get("subject_alt_name", ())}
    return declared <= _read_names(certificate)[1]
