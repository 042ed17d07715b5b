# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note the revocations that a killed run left in a CA's records, or that it has imported, once a run publishes them.

Without a note, a CA that loses its records would sign a CRL that lacks them. The word of the CA's host is not enough:
a certificate is noted only if the key that has issued it has also signed a CRL that lists it.
"""

from __future__ import annotations

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, VaultError, record_missing_library
from ...module_utils._base.formats import canonical, x509_loading
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.formats.names import escape_controls, join_first
from ...module_utils._base.formats.serial_numbers import SerialNumber
from ...module_utils._base.messages import Message
from ...module_utils._pki.keys import certificate_signature
from ...module_utils._protocol.revocation_notes import LateRevocations
from .._ansible.host_reply import explain_malformed_reply
from .._state.ledger import unexpired_certificates
from .._state.ledger.entries import key_notes
from .._state.ledger.entries.key_notes import KnownCertificate
from .._state.ledger.key_evidence import KeyEvidence
from .._state.ledger.unexpired_certificates import Certificate
from .._state.vault.contract import Vault

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

_FIELDS = {"key_ids": list, "serials": list, "certificate": str, "crl": str}
_MAX_NAMED = 5


def record(vault: Vault | None, reported: object) -> None:
    """Note the known certificates of a CA's result ``late_revocations``."""
    if vault is None or not isinstance(reported, list):
        return
    for report in reported:
        try:
            _add_notes(vault, _find_listed(vault, report))
        except VaultError as error:
            serials = escape_controls(", ".join(map(str, report["serials"])))
            cause = f"The vault may lack the revocations of the serial numbers {serials} in a CA's new CRL: {error}"
            messages.report(Message("late-revocations-not-noted", cause))


def _find_listed(vault: Vault, report: LateRevocations) -> list[Certificate]:
    """Return the vault's unexpired certificates whose revocation a report proves."""
    with explain_malformed_reply("its CA's new CRL"), x509_loading.translate_errors():
        canonical.check_fields(report, _FIELDS, "late_revocations")
        key_ids = {check_digest(key_id) for key_id in report["key_ids"]}
        ca_key = x509_loading.load_pem_certificate(report["certificate"]).public_key()
        crl = x509.load_pem_x509_crl(report["crl"].encode())
        if not certificate_signature.is_signed_by(crl, ca_key):
            raise FormatError("the CRL is not signed by its CA")
        reported = {SerialNumber.parse(str(text)) for text in report["serials"]}
        serials = reported.intersection(entry.serial_number for entry in crl)

    listed = []
    for known in unexpired_certificates.read(vault, KeyEvidence(vault, key_ids).archives, key_ids):
        try:
            certificate = x509_loading.load_certificate(known.der)
        except FormatError:
            continue  # a CA revokes only what it can parse
        if certificate.serial_number in serials and certificate_signature.is_signed_by(certificate, ca_key):
            listed.append(known)
    return listed


def _add_notes(vault: Vault, certificates: list[Certificate]) -> None:
    """Note the revocations, and report them, because no run has logged them."""
    if not certificates:
        return
    key_notes.add_certificates(vault, [KnownCertificate(known.key_id, "", known.der) for known in certificates])
    key_notes.add_revocations(vault, {known.digest: "issuer" for known in certificates})
    names = escape_controls(join_first([known.summary for known in certificates], _MAX_NAMED))
    cause = f"A CA's new CRL lists certificates whose revocation the vault did not know: {names}"
    messages.report(Message("late-revocations", cause))
