# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A role's call gives its keys certificates with the names of their items, and other playbooks leave its keys to it."""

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


def check_only_the_play_recovers_its_keys(step: Transition) -> Iterator[str]:
    """Require that a key of the team's play returns to its path only with its item, which has its passphrase."""
    if step.run.check_mode or "keyops_recover_keys" in step.run.variables:
        return
    for host, item in _list_items_of_play(step):
        if step.before.find_key(item["key"]):
            continue
        key = step.after.find_key(item["key"])
        require(key is None or step.sees(item), "role: recovered without its item", f"{item['key']} on {host.name}")
        if key and step.before.vault.is_archived(key.key_id):
            yield "role: the play has recovered its key"
        elif step.run.playbook in ("recover", "restore_host"):
            yield "role: a missing key is left to its play"


def check_stolen_keys_are_replaced_first(step: Transition) -> Iterator[str]:
    """Require that ``compromise`` revokes no certificate of a key that the team's play still has to replace."""
    if step.run.playbook != "compromise" or step.run.check_mode or step.is_mistyped:
        return
    if step.run.variables.get("keyops_revoke_first"):
        return
    stolen = step.run.variables.get("keyops_compromised_keys", ())
    newly_revoked = step.after.revoked - step.before.ever_revoked
    for host, item in _list_items_of_play(step):
        key = step.after.find_key(item["key"])
        if key and key.key_id in stolen and host.is_reachable and not host.is_out_of_service:
            detail = f"{host.name} still uses {key.name}"
            require(newly_revoked.isdisjoint(key.certificates), "role: revoked while in use", detail)
            require(not step.outcome.succeeded, "4: stolen key", detail)
            yield "role: the revocation of a stolen key waits for its play"


def _list_items_of_play(step: Transition) -> Iterator[tuple[Host, dict]]:
    for host in step.world.hosts:
        yield from ((host, item) for item in host.list_present_items().values() if step.world.belongs_to_play(item))


def _is_kept_for_another_tool(step: Transition, item: dict) -> bool:
    path = item["certificate"]
    is_unchanged = step.after.files.get(path) == step.before.files.get(path)
    openings = (f"{path}: another tool installed this certificate", f"{item['key']}: another tool installed its")
    return is_unchanged and any(opening in step.outcome.screen for opening in openings)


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
