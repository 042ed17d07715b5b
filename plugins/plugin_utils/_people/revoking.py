# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track the certificates of people that have yet to be revoked. _routines/people.py asks the issuers."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import NotRevoked
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import revocations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import records, unexpired_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import departures
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.person import (
    CESSATION,
    KEY_COMPROMISE,
    Person,
    Revocation,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.unexpired_certificates import Certificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._people.people_run import PeopleRun


def update(
    run: PeopleRun, outcomes: Sequence[Mapping[str, Any]] | None, serials: Sequence[str]
) -> dict[str, list[str]]:
    """Record the revocations that are done, and return by reason the PEM certificates to offer to the issuers.

    Args:
        outcomes: The issuers' answers, or None if they have not been asked in this run.
        serials: The serial numbers of the certificates that the operator has had revoked.
    """
    vault = run.host.vault
    pending = [person for person in run.people.values() if _list_due(person)]
    key_ids = {revocation.key_id for person in pending for revocation in _list_due(person)}
    by_key: dict[str, list[Certificate]] = {key_id: [] for key_id in key_ids}
    if key_ids:
        for certificate in unexpired_certificates.read(vault, records.read_valid(vault, key_ids), key_ids):
            by_key[certificate.key_id].append(certificate)

    offers: dict[str, list[str]] = {}
    updated = []
    for person in pending:
        covered = {revocation: _select(revocation, by_key) for revocation in _list_due(person)}
        remaining = _record(run, person, covered, outcomes, serials)
        for text, reason in remaining.items():
            offers.setdefault(reason, []).append(text)
        updated.append(_drop_finished(run, person, covered, remaining))
    run.save(updated)
    return offers


def _list_due(person: Person) -> list[Revocation]:
    """Return the revocations that do not wait for the person's new keys."""
    is_in_progress = any(delivery.is_in_progress and not delivery.is_history for delivery in person.deliveries)
    return [revocation for revocation in person.revocations if not (revocation.waits and is_in_progress)]


def _select(revocation: Revocation, by_key: Mapping[str, Sequence[Certificate]]) -> list[Certificate]:
    return [certificate for certificate in by_key[revocation.key_id] if revocation.digest in ("", certificate.digest)]


def _encode(certificate: Certificate) -> str:
    return pem.write("CERTIFICATE", certificate.der).decode()


def _record(
    run: PeopleRun,
    person: Person,
    covered: Mapping[Revocation, Sequence[Certificate]],
    outcomes: Sequence[Mapping[str, Any]] | None,
    serials: Sequence[str],
) -> dict[str, str]:
    """Record a person's new revocations, and return the reason for each PEM certificate that is still valid."""
    by_digest: dict[str, Certificate] = {}
    for certificates in covered.values():
        by_digest.update({certificate.digest: certificate for certificate in certificates})
    certificates = list(by_digest.values())
    own_serials = revocations.drop_other_serials(serials, serials, certificates)
    status = revocations.group_by_status(run.host.vault, certificates, outcomes or (), own_serials)

    stolen = {revocation.key_id for revocation in covered if revocation.reason == KEY_COMPROMISE}
    if status.newly_revoked and not run.host.check_mode:
        event_keys = revocations.list_event_keys(certificates, status)
        if stolen:
            run.host.log.write("compromise", "alarm", event_keys, f"key owner {person.id}")
        else:
            run.host.log.write("departure", "success", event_keys, f"key owner {person.id}")
        revocations.record(run.host.vault, certificates, status)
    if status.newly_revoked or (run.host.check_mode and status.to_revoke):
        run.changed = True
        run.record_event("Certificates revoked", [person.id])
    run.record_event("CRLs to publish, each on its CA's machine", sorted(status.crls))
    run.warnings += [
        f"{person.id}: self-signed, so remove it wherever it is trusted: {line}" for line in status.self_signed
    ]

    if outcomes is not None and status.list_remaining_steps():
        lines = "; ".join([*status.by_hand, *status.unpublished])
        message = f"not revoked: {lines}. {' '.join(status.list_remaining_steps())}"
        run.record_problem(person.id, {"class": NotRevoked.__name__, "message": message})

    remaining = {}
    for certificate in certificates:
        if _encode(certificate) in status.to_revoke:
            remaining[_encode(certificate)] = KEY_COMPROMISE if certificate.key_id in stolen else CESSATION
    return remaining


def _drop_finished(
    run: PeopleRun, person: Person, covered: Mapping[Revocation, Sequence[Certificate]], remaining: Mapping[str, str]
) -> Person:
    """Return the person without the revocations that are done. A departure ends with the last one."""
    if not run.observed.clocks_agree:
        return person  # a certificate may only seem to have expired
    finished = set()
    for revocation, certificates in covered.items():
        if not any(_encode(certificate) in remaining for certificate in certificates):
            finished.add(revocation)

    unfinished = tuple(revocation for revocation in person.revocations if revocation not in finished)
    is_of_departure = any(revocation.digest for revocation in finished)
    if is_of_departure and not unfinished and not run.host.check_mode:
        departures.set_unfinished(run.host.vault, person.id, False)
    return replace(person, revocations=unfinished)
