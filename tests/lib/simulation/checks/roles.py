# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A role's call gives its keys certificates with the names of their items."""

from __future__ import annotations

from collections.abc import Iterator

from cryptography import x509

from simulation.checks.transition import Transition, require
from simulation.hosts import Host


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


def _read_leaf(files: dict[str, bytes], path: str) -> x509.Certificate | None:
    content = files.get(path, b"")
    return x509.load_pem_x509_certificates(content)[0] if b"-----END CERTIFICATE-----" in content else None


def _read_alternative_names(certificate: x509.Certificate) -> set[str]:
    extensions = [extension.value for extension in certificate.extensions]
    alternatives = next((value for value in extensions if isinstance(value, x509.SubjectAlternativeName)), ())
    return {str(name.value) for name in alternatives}


def _has_declared_names(certificate: x509.Certificate, item: dict) -> bool:
    declared = {name.partition(":")[2] for name in item.get("request", {}).get("subject_alt_name", ())}
    return declared <= _read_alternative_names(certificate)
