# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts that share a decryption key get one certificate, and only such copies pass the audit."""

from __future__ import annotations

import base64
import json
from collections.abc import Iterator
from itertools import combinations, permutations

from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding

from simulation import locations, pki
from simulation.checks.transition import Transition, require
from simulation.hosts import Host
from simulation.ledger import Copy, State


def check_same_certificate(step: Transition) -> Iterator[str]:
    """Require that a host which gets a certificate gets the young and equivalent one that another host has."""
    if not step.is_success_of("provision", "rotate"):
        return
    before = _read_mail_certificates(step, step.before)
    after = _read_mail_certificates(step, step.after)
    for host, peer in permutations(after, 2):
        if after[host] == before.get(host) or _describe(after[host]) != _describe(after[peer]):
            continue
        is_same_run = after[peer] != before.get(peer)
        if is_same_run or _was_available(step, after[peer], before.get(host), after[host]):
            detail = f"{host.name} has got another certificate than {peer.name} for the same key"
            require(after[host] == after[peer], "sharing: certificate", detail)
            yield f"sharing: the same certificate in {'one run' if is_same_run else 'separate runs'}"


def _was_available(
    step: Transition, wanted: x509.Certificate, replaced: x509.Certificate | None, installed: x509.Certificate
) -> bool:
    """Return whether the vault had a certificate that was young, valid and without a rival from an interrupted run."""
    if replaced and replaced.not_valid_before_utc >= wanted.not_valid_before_utc:
        return False
    now = step.world.clock.now()
    is_young = now - wanted.not_valid_before_utc < wanted.not_valid_after_utc - now
    if not is_young or wanted.serial_number in step.after.ever_revoked:
        return False
    if step.ledger.has_unmerged_rollback and not _was_stored(step, wanted, "signing/chosen/"):
        return False  # the backup has only an earlier choice
    has_rival = installed != wanted and _was_stored(step, installed, "")
    return _was_stored(step, wanted, "records/") and not has_rival


def _was_stored(step: Transition, certificate: x509.Certificate, prefix: str) -> bool:
    encoded = base64.b64encode(certificate.public_bytes(Encoding.DER))
    return any(encoded in content for name, content in step.before.vault.objects.items() if name.startswith(prefix))


def _describe(certificate: x509.Certificate) -> tuple[object, ...]:
    return certificate.public_key(), certificate.subject, list(certificate.extensions)


def _read_mail_certificates(step: Transition, state: State) -> dict[Host, x509.Certificate]:
    certificates = {}
    for host in step.world.hosts:
        item = host.list_present_items().get("mail")
        if item and not host.is_out_of_service and item["certificate"] in state.files:
            certificates[host] = x509.load_pem_x509_certificate(state.files[item["certificate"]])
    return certificates


def check_split_addresses(step: Transition) -> Iterator[str]:
    """Require ``split_shared`` and a warning if a provisioning of all hosts passes with two keys for one address."""
    if not step.is_success_of("provision") or step.run.limit or step.fault:
        return
    certificates = _read_mail_certificates(step, step.after).values()
    unrevoked = [
        certificate for certificate in certificates if certificate.serial_number not in step.after.ever_revoked
    ]
    for first, second in combinations(unrevoked, 2):
        if first.public_key() != second.public_key():
            for address in read_addresses(first) & read_addresses(second):
                has_warned = f"different decryption keys for {address}" in step.outcome.screen
                require(has_warned, "sharing: address", f"no warning names {address}")
                has_consent = any(host.items.get("mail", {}).get("split_shared") for host in step.world.hosts)
                require(has_consent, "sharing: address", f"the run has passed with two keys for {address}")
                yield "sharing: two keys for one address cause a warning"


def read_addresses(certificate: x509.Certificate) -> set[str]:
    """Return the email addresses among a certificate's alternative names."""
    for extension in certificate.extensions:
        if isinstance(extension.value, x509.SubjectAlternativeName):
            return set(extension.value.get_values_for_type(x509.RFC822Name))
    return set()


def check_audited_copies(step: Transition) -> Iterator[str]:
    """Require that an audit reports a key that several hosts declare if it signs, and not if it only decrypts."""
    if step.run.playbook != "audit" or step.fault or not all(host.is_reachable for host in step.world.hosts):
        return
    reports = [path for path in step.list_changed_files() if path.endswith("/audit.json")]
    if not reports:
        return
    findings = json.loads(step.after.files[reports[0]])["findings"]
    reported = {finding["key_id"]: finding["severity"] for finding in findings if finding["id"] == "KL009"}
    for key in step.ledger.keys.values():
        copies = [copy for copy in step.after.copies if copy.key is key and copy.host in step.list_hosts()]
        if len(copies) < 2 or not all(_is_declared(copy) for copy in copies):
            continue
        has_ever_signed = any(pki.allows_signing(certificate) for certificate in key.certificates.values())
        if all(locations.is_on_token(copy.path) and copy.host.token.is_shared for copy in copies):
            require(key.key_id not in reported, "sharing: audit", f"{key.name} on the shared HSM counts as copied")
            yield "sharing: the audit accepts a key on a shared HSM"
        elif any(copy.shows_signing for copy in copies):
            if not step.world.variables.get("keyops_audit_accepted"):
                is_reported = reported.get(key.key_id) == "high"
                require(is_reported, "sharing: audit", f"the copies of {key.name}, which signs, have passed")
                yield "sharing: the audit reports copies of a signing key"
        elif key.has_messages and not has_ever_signed and len({copy.host for copy in copies}) == len(copies):
            if reported.get(key.key_id) == "medium" and _has_different_names(step, copies):
                yield "sharing: the audit reports copies with different names"
                continue
            require(key.key_id not in reported, "sharing: audit", f"the declared copies of {key.name} are a finding")
            yield "sharing: the audit accepts declared copies"


def _has_different_names(step: Transition, copies: list[Copy]) -> bool:
    names = []
    for copy in copies:
        for item in copy.host.list_present_items().values():
            if item["key"] == copy.path and item.get("certificate") in step.after.files:
                certificate = x509.load_pem_x509_certificate(step.after.files[item["certificate"]])
                names.append(read_addresses(certificate) or {certificate.subject.rfc4514_string()})
    return any(first.isdisjoint(second) for first, second in combinations(names, 2))


def _is_declared(copy: Copy) -> bool:
    return any(item["key"] == copy.path for item in copy.host.list_present_items().values())
