# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Track the revocation of the certificates of retired or stolen keys."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base import remedies
from ....module_utils._base.errors import FormatError, OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._base.masking import quote_value
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.keys import pem
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import certificate_standing, member_crls, unexpired_certificates, unwanted_requests
from ..._state.ledger.certificate_chains import Leaf
from ..._state.ledger.entries import key_notes, reported_revocations
from ..._state.ledger.entries.key_notes import KnownCertificate
from ..._state.ledger.member_crls import CrlEntry
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.ledger.unexpired_certificates import Certificate
from ..._state.vault.contract import Vault

_DECLARE_FORMER = (
    "If a former CA of yours has issued one, declare its item again. Another former issuer must be named as an issuer "
    "for one run, which also gets its new certificates from there."
)


@dataclass(frozen=True)
class Unrevoked:
    """A certificate that is still valid, and why. ``remedy`` has the steps that ``problem`` offers."""

    certificate: Certificate
    problem: str
    remedy: Remedy = remedies.NONE

    def describe(self) -> str:
        """Return its line in a report."""
        return f"{self.certificate.summary}: {self.problem}"


@dataclass(frozen=True)
class _Evidence:
    """What is known about the revocation of one certificate.

    Attributes:
        outcome: The result of the role certify's attempt to revoke it; empty without one.
        is_revoked_by_hand: The operator has given its serial number.
        is_recorded: The vault has a record of its revocation.
        is_noted: It has such a record, and the CA does not withhold its CRL.
        is_in_use: Its key is in use, so it must not be revoked yet.
    """

    outcome: Mapping[str, Any]
    is_revoked_by_hand: bool
    is_recorded: bool
    is_noted: bool
    is_in_use: bool


@dataclass
class RevocationStatus:
    """Certificates, grouped by their revocation status.

    Attributes:
        newly_revoked: By digest, who revoked each certificate whose revocation the vault has not recorded yet:
            ``issuer`` or ``operator``.
        to_revoke: The PEM certificates to offer to the issuers for revocation.
        to_confirm: The PEM certificates that the vault notes as revoked, to offer again to the user's own CAs, whose
            records may have been lost since.
        finished: The digests of the certificates that need nothing more, once ``to_confirm`` has been offered.
        done: A line for each revoked certificate.
        crls: The paths of the CRL files that list those certificates.
        by_hand: The certificates that are in ``to_revoke``, or whose revocation a CA failed to confirm.
        unpublished: The certificates whose revocation a CA has recorded, while it withholds its CRL.
        waiting: A line for each certificate that is not revoked until its key is replaced.
        self_signed: A line for each certificate that no CA can revoke.
        ca_key_ids: The IDs of the keys that have a CA certificate, whatever its status.
        entries: What a CRL must list for each certificate in ``done``.
        stale_crls: By URL, why clients do not get the CA's current CRL there.
    """

    newly_revoked: dict[str, str] = field(default_factory=dict)
    to_revoke: list[str] = field(default_factory=list)
    to_confirm: list[str] = field(default_factory=list)
    finished: set[str] = field(default_factory=set)
    done: list[str] = field(default_factory=list)
    crls: set[str] = field(default_factory=set)
    by_hand: list[Unrevoked] = field(default_factory=list)
    unpublished: list[Unrevoked] = field(default_factory=list)
    waiting: list[str] = field(default_factory=list)
    self_signed: list[str] = field(default_factory=list)
    ca_key_ids: set[str] = field(default_factory=set)
    entries: list[CrlEntry] = field(default_factory=list)
    stale_crls: dict[str, Message] = field(default_factory=dict)

    def list_sections(self, check_mode: bool) -> list[tuple[str, list[str]]]:
        """Return the report's sections about revocations, each as a heading and its lines."""
        return [
            ("Would be revoked" if check_mode else "Revoked", self.done),
            ("CRLs to publish, unless the issuer has a crl_directory", sorted(self.crls)),
            ("To be revoked by hand", [item.describe() for item in self.by_hand]),
            ("Recorded by the CA, but on no CRL yet", [item.describe() for item in self.unpublished]),
            ("Not revoked before its key is replaced", self.waiting),
            ("Self-signed, so remove it wherever it is trusted", self.self_signed),
        ]

    def list_obligations(self, kind: Kind) -> list[Obligation]:
        """Return an obligation of this kind for each certificate that is still valid, and waits for no new key.

        Each published CRL that is out of date has an obligation too.
        """
        obligations = [
            Obligation(Kind.PUBLISH_CRL, location=url, cause=message.cause, remedy=message.remedy)
            for url, message in self.stale_crls.items()
        ]
        if self.unpublished:
            repeat = offer("Do what the report says about it, and run this again.", "repeat")
            remedy = f"A CA withholds its CRL, so {len(self.unpublished)} certificate(s) are still valid. " + repeat
            obligations += _build_obligations(kind, self.unpublished, remedy)
        if self.by_hand:
            waiver = "then give their serial numbers as keyops_revoked_by_hand"
            by_hand = offer(f"Have their CAs revoke {len(self.by_hand)} certificate(s), {waiver}.", "investigate")
            other = offer("Where the report names an issuer's error, correct that and run again instead.", "repeat")
            former = offer(_DECLARE_FORMER, "correct")
            obligations += _build_obligations(kind, self.by_hand, by_hand + " " + other + " " + former)
        return obligations


def _build_obligations(kind: Kind, unrevoked: Iterable[Unrevoked], remedy: Remedy) -> list[Obligation]:
    return [
        Obligation(kind, key_id=item.certificate.key_id, certificate=item.certificate, remedy=remedy + item.remedy)
        for item in unrevoked
    ]


def read_certificates(
    vault: Vault, survey: Survey, key_ids: Collection[str], additional: Iterable[KnownCertificate]
) -> list[Certificate]:
    """Return the unexpired certificates of these keys from the vault, its archive records and ``additional``.

    ``survey`` holds the archive records, which were already read.
    """
    return unexpired_certificates.read(vault, survey.archives, key_ids, additional)


def group_by_status(
    vault: Vault,
    certificates: Sequence[Certificate],
    outcomes: Sequence[Mapping[str, Any]],
    manual_serials: Iterable[str],
    keys_in_use: Collection[str] = (),
) -> RevocationStatus:
    """Sort certificates into those revoked, still to revoke, waiting for a new key, and self-signed.

    1. Check the operator's serial numbers.
    2. Read which revocations the vault has recorded.
    3. Sort each certificate by what is known about it.

    Args:
        outcomes: The results of the attempts by the role certify to revoke them, one per certificate.
        manual_serials: The serial numbers of the certificates that the operator has had revoked.
        keys_in_use: The IDs of the keys whose certificates must not be revoked yet.

    Raises:
        OptionError: None of the certificates has one of the operator's serial numbers.
    """
    serials = _resolve_serials(manual_serials, certificates)  # 1

    digests = (certificate.digest for certificate in certificates)
    recorded = certificate_standing.find_revoked_in_incidents(vault, digests)  # 2
    noted = recorded - certificate_standing.find_withheld(vault, recorded)

    outcomes_by_digest = {outcome.get("digest"): outcome for outcome in outcomes}
    status = RevocationStatus()
    for certificate in certificates:  # 3
        evidence = _Evidence(
            outcome=outcomes_by_digest.get(certificate.digest, {}),
            is_revoked_by_hand=certificate.serial in serials,
            is_recorded=certificate.digest in recorded,
            is_noted=certificate.digest in noted,
            is_in_use=certificate.key_id in keys_in_use,
        )
        _add_certificate(status, certificate, evidence)
        if certificate.digest in status.finished and not certificate.description["self_signed"]:
            ca_id = Leaf(certificate.der).ca_id
            status.entries.append(
                CrlEntry(digest=certificate.digest, ca_id=ca_id, serial=certificate.description["serial"])
            )
    return status


def _resolve_serials(texts: Iterable[str], certificates: Iterable[Certificate]) -> set[SerialNumber]:
    """Return the serial numbers that the operator means. Raise OptionError if one belongs to no certificate."""
    known = _index_serials(certificates)
    given = {serial for serial in map(_parse_serial, texts) if serial is not None}
    if unknown := given - known.keys():
        raise OptionError(
            f"revoked_by_hand: no valid certificate of these keys has the serial number {min(unknown)}",
            offer("Correct it, or omit it if the certificate has expired", "correct"),
        )
    return {known[serial] for serial in given}


def _index_serials(certificates: Iterable[Certificate]) -> dict[SerialNumber, SerialNumber]:
    """Return the certificates' serial numbers by each of their readings. An exact number takes precedence."""
    exact = {certificate.serial: certificate.serial for certificate in certificates}
    index: dict[SerialNumber, SerialNumber] = {}
    for serial in exact:
        index.update(dict.fromkeys(serial.list_readings(), serial))
    return index | exact


def _parse_serial(text: str) -> SerialNumber | None:
    """Parse an entry of ``revoked_by_hand``. Return None for a request's reference; raise OptionError if invalid."""
    if text.startswith(unwanted_requests.PREFIX):
        return None
    try:
        return SerialNumber.parse(text)
    except FormatError as error:
        raise OptionError(
            f"revoked_by_hand: {quote_value(text)} is not a valid serial number",
            offer("Give its hexadecimal digits, as openssl x509 -noout -serial prints them", "correct"),
        ) from error


def _add_certificate(status: RevocationStatus, certificate: Certificate, evidence: _Evidence) -> None:
    """Add a certificate to the first group that applies to it."""
    outcome = evidence.outcome
    if certificate.description["ca"]:
        status.ca_key_ids.add(certificate.key_id)
    if outcome.get("crl"):
        status.crls.add(escape_controls(str(outcome["crl"])))
    status.crls.update(escape_controls(str(path)) for path in outcome.get("other_crls", ()))
    status.stale_crls.update({row["place"]: Message.load(row) for row in outcome.get("stale_crls", ())})

    is_revoked_by_issuer = outcome.get("state") == "revoked"
    if is_revoked_by_issuer or evidence.is_revoked_by_hand:
        status.done.append(certificate.summary)
        status.finished.add(certificate.digest)
        if not evidence.is_noted:
            status.newly_revoked[certificate.digest] = "issuer" if is_revoked_by_issuer else "operator"
    elif outcome.get("recorded"):
        status.unpublished.append(Unrevoked(certificate, str(outcome.get("problem")), remedies.read(outcome)))
        if not evidence.is_recorded:  # any later run may publish it, so the vault must know of it now
            status.newly_revoked[certificate.digest] = "issuer"
    elif evidence.is_noted:
        _add_noted(status, certificate, outcome, evidence.is_in_use)
    elif certificate.description["self_signed"]:
        status.self_signed.append(certificate.summary)
        status.finished.add(certificate.digest)
    elif evidence.is_in_use:
        status.waiting.append(certificate.summary)
    else:
        status.to_revoke.append(pem.write("CERTIFICATE", certificate.der).decode())
        status.by_hand.append(Unrevoked(certificate, _explain_unrevoked(outcome), remedies.read(outcome)))


def _explain_unrevoked(outcome: Mapping[str, Any]) -> str:
    """Return why no issuer has revoked a certificate."""
    if outcome.get("state") == "failed":
        return str(outcome.get("problem"))
    problem = "no issuer of the inventory can revoke it"
    if outcome.get("problem"):
        problem += f" ({outcome['problem']})"
    return problem


def _add_noted(status: RevocationStatus, certificate: Certificate, outcome: Mapping[str, Any], is_in_use: bool) -> None:
    """Add a certificate that only the vault's note calls revoked. The note never brings a revocation forward."""
    if is_in_use:
        status.waiting.append(f"{certificate.summary}: the vault notes its revocation, but its CA was not asked again")
        return
    status.to_confirm.append(pem.write("CERTIFICATE", certificate.der).decode())
    if outcome.get("state") == "failed":
        problem = f"the vault notes its revocation, but no CA confirms it: {outcome.get('problem')}"
        status.by_hand.append(Unrevoked(certificate, problem))
    else:
        status.done.append(certificate.summary)
        status.finished.add(certificate.digest)


def list_event_keys(certificates: Iterable[Certificate], status: RevocationStatus) -> list[tuple[str, str]]:
    """Return the key ID and the detail with which each new revocation is logged."""
    event_keys = []
    for certificate in certificates:
        if certificate.digest in status.newly_revoked:
            event_keys.append((certificate.key_id, f"revoked: {certificate.summary}"))
    return event_keys


def record(vault: Vault, certificates: Iterable[Certificate], status: RevocationStatus) -> None:
    """Note the new revocations in the vault.

    Their certificates are stored first. Some are only in archive records, where a later CRL would not find them.
    """
    revoked = []
    for certificate in certificates:
        if certificate.digest in status.newly_revoked:
            revoked.append(KnownCertificate(certificate.key_id, "", certificate.der))
    key_notes.add_certificates(vault, revoked)
    withheld = status.newly_revoked.keys() - status.finished
    reported_revocations.update_withheld(vault, withheld, confirmed=status.finished)
    published = [entry for entry in status.entries if status.newly_revoked.get(entry["digest"]) == "issuer"]
    key_notes.add_revocations(vault, status.newly_revoked, member_crls.read_crl_times(vault, published))


def drop_other_serials(serials: Iterable[str], others: Iterable[str], certificates: Iterable[Certificate]) -> list[str]:
    """Return the serial numbers without those in ``others`` that belong to none of these certificates."""
    dropped = {serial for serial in map(_parse_serial, others) if serial is not None}
    dropped -= _index_serials(certificates).keys()
    return [text for text in serials if _parse_serial(text) not in dropped]
