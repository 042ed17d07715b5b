# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the certificates that unsigned notes propose for the address book, and keep those with other evidence.

The station's receipt for that person suffices. Without one, a certificate needs an address of the person's row, and a
signature under an issuer's CA or a trusted root.
"""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base import messages
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.people import root_paths
from ....module_utils._pki.keys import pem
from ..._certificates import email_addresses
from ..._state.ledger import delivered_certificates, records, unexpired_certificates
from ..._state.ledger.commands import format_option
from ..._state.ledger.person import DeliveredKey, Person
from ..._state.ledger.unexpired_certificates import Certificate
from . import ca_certificates, file_names, shared_problems
from .people_run import PeopleRun

_MAX_NAMED_FILES = 10
_NOT_LISTED = (
    "not added to the address book, because the station has no receipt, and the person has no valid row with an "
    "address of that certificate"
)
_NOT_VOUCHED = "no receipt, issuer or trusted root vouches for it"
_FORMER_STAYS = "The former certificate stays published, so colleagues still use it"


@dataclass(frozen=True)
class Candidate:
    """A key whose certificate belongs in the address book, according to a person's note.

    Attributes:
        keeps_former: Whether another certificate is published under its name, and stays unless this one is added.
    """

    person: Person
    key: DeliveredKey
    keeps_former: bool = False

    def has_receipt(self, run: PeopleRun) -> bool:
        """Return whether the station has released this very certificate in a file for this person."""
        names = file_names.name_receipts(self.person, self.key.key_id)
        return any(run.observed.station["receipts"].get(name) == self.key.digest for name in names)


def read(run: PeopleRun, candidates: Mapping[str, Candidate]) -> dict[str, str]:
    """Return the PEM certificates that may be published, under the same names. Messages name the others."""
    if not candidates:
        return {}
    certificates = _read_from_vault(run, candidates)
    accepted = []
    unlisted = []
    to_verify = {}
    for name, certificate in certificates.items():
        row = run.plan.rows.get(candidates[name].person.normalized_id)
        if candidates[name].has_receipt(run):
            accepted.append(name)
        elif row and not email_addresses.parse(certificate.der).isdisjoint(row.addresses):
            to_verify[name] = certificate
        else:
            unlisted.append(name)
    _report_unlisted(candidates, unlisted)
    if to_verify:
        issued = _select_issued(run, to_verify)
        unvouched = [candidates[name] for name in to_verify if name not in issued]
        _report_omission(
            unvouched, _NOT_VOUCHED, "If you trust its CA, list its root in keyops_trusted_roots. Otherwise "
        )
        accepted += issued
    return {name: pem.write("CERTIFICATE", certificates[name].der).decode() for name in accepted}


def _read_from_vault(run: PeopleRun, candidates: Mapping[str, Candidate]) -> dict[str, Certificate]:
    vault = run.vault
    key_ids = {candidate.key.key_id for candidate in candidates.values()}
    stored = unexpired_certificates.read(vault, records.read_valid(vault, key_ids), key_ids)
    by_digest = {certificate.digest: certificate for certificate in stored}

    found = {}
    for name, candidate in candidates.items():
        certificate = by_digest.get(candidate.key.digest)
        if certificate and certificate.key_id == candidate.key.key_id:
            found[name] = certificate
    if run.observed.clocks_agree:
        missing = [candidate for name, candidate in candidates.items() if name not in found]
        _report_omission(missing, "the vault lacks it", "To replace it, ")
    return found


def _select_issued(run: PeopleRun, certificates: Mapping[str, Certificate]) -> list[str]:
    """Return the names of the certificates under a known CA."""
    authentic = [pem.read_single_block(text, pem.CERTIFICATE) for text in ca_certificates.collect(run)]
    chains = delivered_certificates.find(run.vault, {certificate.key_id for certificate in certificates.values()})
    noted = [pem.read_single_block(text, pem.CERTIFICATE) for text in itertools.chain.from_iterable(chains.values())]
    cas = root_paths.list_vouched_cas(authentic, noted)
    issued = []
    for name, certificate in certificates.items():
        if any(root_paths.has_issued(ca, certificate.der) for ca in cas):
            issued.append(name)
    return issued


def _report_unlisted(candidates: Mapping[str, Candidate], names: list[str]) -> None:
    for keeps_former, cause in ((True, f"{_NOT_LISTED}. {_FORMER_STAYS}"), (False, _NOT_LISTED)):
        listed = join_first([name for name in names if candidates[name].keeps_former == keeps_former], _MAX_NAMED_FILES)
        if listed:
            messages.report(Message("certificate-without-valid-row", f"{listed}: {cause}", place=listed))


def _report_omission(candidates: Sequence[Candidate], reason: str, remedy_start: str) -> None:
    """Report the people whose current certificate the address book lacks."""

    with_former = {candidate.person.id for candidate in candidates if candidate.keeps_former}

    def describe(person_id: str) -> Message:
        text = f"repeat this with {format_option('keyops_people_resend', person_id)} and keyops_reason"
        remedy = remedy_start + offer(text, "resend", person=person_id)
        cause = f"a certificate was not added to the address book, because {reason}"
        if person_id in with_former:
            cause += f". {_FORMER_STAYS}"
        return Message("address-book-lacks-certificate", cause, remedy)

    shared_problems.report(sorted({candidate.person.id for candidate in candidates}), describe)
