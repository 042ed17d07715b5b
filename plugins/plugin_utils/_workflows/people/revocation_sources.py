# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a person's first file if its certificates name neither a CRL nor an OCSP responder.

A person who already uses keys still gets new ones, and the run reports the problem. ``crl_url: false`` states the
intention for the collection's own CA. Other issuers have no such option, so their refusal can be accepted.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.errors import CertificateRefused, record_missing_library
from ....module_utils._base.formats import x509_loading
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._certificates import issued
from ..._certificates.issuer_kinds import registry
from ..._certificates.issuer_kinds.issuer import Issuer
from ..._state.ledger.person import Cause, Delivery, Person
from .people_run import PeopleRun

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


def check_settings(run: PeopleRun, person: Person, delivery: Delivery) -> None:
    """Record a problem before a delivery's keys are generated, if an issuer's settings show the omission."""
    for entry in delivery.entries:
        if _load_issuer(run, entry).omits_revocation_source():
            _refuse(run, person, delivery, entry)


def check_certificate(run: PeopleRun, person: Person, delivery: Delivery, entry: str, pem: str, path: str) -> None:
    """Record a problem if an entry's new certificate, which the station keeps at ``path``, must not be delivered."""
    if not _names_source(pem):
        _refuse(run, person, delivery, entry, path)


def omit_held_back(certificates: Sequence[str], installed: str) -> list[str]:
    """Return PEM certificates without those that were refused for the key that now has ``installed``."""
    if not _names_source(installed):
        return list(certificates)
    key_id = issued.read(installed).facts.key_id
    return [text for text in certificates if issued.read(text).facts.key_id != key_id or _names_source(text)]


def _load_issuer(run: PeopleRun, entry: str) -> Issuer:
    return registry.load(run.settings.entries[entry].get_issuer(run.settings.issuer))


def _names_source(pem: str) -> bool:
    certificate = issued.read(pem).chain[0]
    if x509_loading.find_extension(certificate, x509.CRLDistributionPoints):
        return True
    descriptions = x509_loading.find_extension(certificate, x509.AuthorityInformationAccess) or ()
    return any(description.access_method == x509.OID_OCSP for description in descriptions)


def _refuse(run: PeopleRun, person: Person, delivery: Delivery, entry: str, path: str = "") -> None:
    issuer = _load_issuer(run, entry)
    message = _build_message(issuer, entry)
    if issuer.declines_revocation_source() or messages.is_accepted(message):
        return
    if person.find_taken() and delivery.cause not in (Cause.JOINED, Cause.RETURNED):
        messages.report(message)
        return

    remedy = message.remedy
    if path:
        remedy += ". " + offer(f"Then remove {path} on the station to order another", "remove_file", path=path)
    refusal = replace(message, cause=f"no file is delivered, because {message.cause}", remedy=remedy)
    build_error = refusal.build_acceptable_error if refusal.place else refusal.build_error
    run.record_problem(person.id, build_error(CertificateRefused).build_row())


def _build_message(issuer: Issuer, entry: str) -> Message:
    consequence = "name neither a CRL nor an OCSP responder, so mail programs cannot learn of a revocation"
    remedy = offer(issuer.revocation_source_remedy, "correct")
    if "crl_url" in getattr(issuer, "options", ()):
        return Message("people-without-crl-url", f"people's certificates {consequence}", remedy)
    cause = f"the certificates for {entry} from the issuer {issuer.kind} {consequence}"
    return Message("people-without-revocation-source", cause, remedy, place=entry)
