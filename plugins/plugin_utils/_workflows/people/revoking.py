# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Carry the keys that people's events have selected through incidents/revocations.py, which decides what is done."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import replace
from typing import Any

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import NotRevoked
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.keys import pem
from ....module_utils._protocol._people_keys import OpenRevocations
from ..._state.ledger.entries import departures
from ..._state.ledger.obligations import Kind, list_left
from ..._state.ledger.person import KEY_COMPROMISE, Person, Revocation
from ..._state.ledger.unexpired_certificates import Certificate
from ..incidents import revocations
from ..incidents.revocations import RevocationStatus
from . import summary
from .own_keys import SelectedKeys
from .people_run import PeopleRun


def update(run: PeopleRun, outcomes: Sequence[Mapping[str, Any]] | None, serials: Sequence[str]) -> OpenRevocations:
    """Record the revocations that are done, and return the certificates to offer to the CAs.

    Args:
        outcomes: The CAs' answers, or None if they have not been asked in this run.
        serials: The serial numbers of the certificates that the operator has had revoked.
    """
    offers = OpenRevocations(to_revoke=[], to_confirm=[], compromised=[])
    pending = [person for person in run.people.values() if person.revocations]
    if not pending:
        return offers

    selected = SelectedKeys(run, pending)
    updated = []
    for person in pending:
        certificates = _list_certificates(person.revocations, selected)
        own_serials = revocations.drop_other_serials(serials, serials, certificates)
        status = revocations.group_by_status(run.vault, certificates, outcomes or (), own_serials)
        stolen = [revocation for revocation in person.revocations if revocation.reason == KEY_COMPROMISE]
        _record(run, person, certificates, status, is_theft=bool(stolen))

        if outcomes is None and (status.to_revoke or status.to_confirm):
            offers["to_revoke"] += status.to_revoke
            offers["to_confirm"] += status.to_confirm
            offers["compromised"] += map(_encode, _list_certificates(stolen, selected))
            if run.host.check_mode:
                run.changed = True
                run.record_event(summary.REVOKED, [person.id])
        else:
            _report(run, person, status)
            updated.append(_drop_finished(run, person, selected, status.finished))
    run.save(updated)
    return offers


def _list_certificates(selection: Iterable[Revocation], selected: SelectedKeys) -> list[Certificate]:
    by_digest = {}
    for revocation in selection:
        for certificate in selected.certificates[revocation.key_id]:
            if revocation.digest in ("", certificate.digest):
                by_digest[certificate.digest] = certificate
    return list(by_digest.values())


def _encode(certificate: Certificate) -> str:
    return pem.write("CERTIFICATE", certificate.der).decode()


def _record(
    run: PeopleRun, person: Person, certificates: Sequence[Certificate], status: RevocationStatus, is_theft: bool
) -> None:
    """Log and note a person's new revocations."""
    if not status.newly_revoked or run.host.check_mode:
        return
    event_keys = revocations.list_event_keys(certificates, status)
    if is_theft:
        run.host.log.write("compromise", "alarm", event_keys, f"key owner {person.id}")
    else:
        run.host.log.write("departure", "success", event_keys, f"key owner {person.id}")
    revocations.record(run.vault, certificates, status)
    run.changed = True


def _report(run: PeopleRun, person: Person, status: RevocationStatus) -> None:
    """Add what is done to the summary, and what remains to the person's problems."""
    if status.done:
        run.record_event(summary.REVOKED, [person.id])
    run.record_event(summary.CRLS, sorted(status.crls))
    for line in status.self_signed:
        cause = f"{person.id}: self-signed, so remove it wherever it is trusted: {line}"
        messages.report(Message("self-signed-certificate-of-person", cause, place=person.id))

    unrevoked = status.list_obligations(Kind.FINISH_DEPARTURE)
    if unrevoked:
        lines = "; ".join(item.describe() for item in (*status.by_hand, *status.unpublished))
        steps = Remedy(steps=tuple(remedies.list_steps(obligation.remedy for obligation in unrevoked)))
        error = NotRevoked(f"not revoked: {lines}. {' '.join(list_left(unrevoked))}", steps)
        run.record_problem(person.id, error.build_row())


def _drop_finished(run: PeopleRun, person: Person, selected: SelectedKeys, finished: Set[str]) -> Person:
    """Return the person without the keys whose certificates are all finished. A departure ends with the last one."""
    if not run.observed.clocks_agree:
        return person  # a certificate may only seem to have expired
    unfinished = []
    for revocation in person.revocations:
        if any(certificate.digest not in finished for certificate in _list_certificates([revocation], selected)):
            unfinished.append(revocation)

    is_of_departure = any(revocation.digest for revocation in person.revocations)
    if is_of_departure and not unfinished and not run.host.check_mode:
        departures.set_unfinished(run.vault, person.id, False)
    return replace(person, revocations=tuple(unfinished))
