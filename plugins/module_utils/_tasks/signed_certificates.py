# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Issue certificates with a CA key that is in a file on this host or on a token.

1. Before anything is signed, every CSR is checked against the CA's limits (ca/authority.py) and against the keys that
   were revoked as compromised. Check mode stops here.
2. The certificates are recorded before they are returned, and the CRL is refreshed if that is due. A CRL that would
   undo a revocation is withheld and reported (_pki/ca/crl_update.py).

If the default directory of the records is read-only, only renewals are signed, and step 2 is skipped.
All revocations are read only if the CRL is due, or their index (_pki/ca/revocation_index.py) is not current.

Step ``describe`` only reports the CA's key, which the controller compares with a policy.
"""

from __future__ import annotations

import contextlib
from typing import Any

from .._base import messages, remedies
from .._base.errors import IssuerRefused, KeyopsError, record_missing_library
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.messages import Message
from .._base.remedies import offer
from .._lifecycle.key_access import key_file_facts, personal_keys
from .._pki.ca import ca_copy, ca_settings, crl_dates, foreign_csrs, former_keys, former_names, revocation_index
from .._pki.ca.authority import CertificateAuthority, build_url_extensions
from .._pki.ca.ca_records import Records
from .._pki.ca.crl_update import CrlUpdate, NotesNeeded, require_notes
from .._pki.keys import certificate_signing, root_certificates
from .._protocol import signed_certificates as protocol
from .._protocol.issuer_types import IssuedRow
from .._protocol.revocation_notes import NOTES_NEEDED, LateRevocations

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)


class _Revocations:
    """The CA's revocations as an issuance needs them. Use it while the records are locked."""

    def __init__(
        self, task: HostTask[protocol.Options], ca: CertificateAuthority, records: Records, is_writable: bool
    ) -> None:
        """Read the revocations unless the index suffices. Raise StateError if they are damaged or incomplete."""
        self._records = records
        self._update: CrlUpdate | None = None
        self._former_compromise_times: dict[str, str] = {}
        formers = former_keys.find(task.params, ca)
        for former in formers:
            self._read_former_records(former, task.params["crl_url"] or None)
        if _has_fresh_crl(ca, records, task.params) and revocation_index.is_current(records):
            return
        self._update = CrlUpdate(ca, records, task.params, [former.ca for former in formers])
        notes = task.read_relay(protocol.SIGN)
        self._may_sign = not (notes and notes.get("withholds_crl"))
        if is_writable and self._may_sign:
            self._update.plan(notes, task.check_mode)
        else:
            self._update.check_complete()
        messages.report(*self._update.doubts)
        if self._update.refusal:
            messages.report(self._update.refusal)
        self._compromise_times = revocation_index.collect_compromise_times(self._update.revocations.values())

    def _read_former_records(self, former: former_keys.FormerKey, crl_url: str | None) -> None:
        """Learn which keys a former key has revoked as compromised. Its damaged records must not stop the CA."""
        try:
            revocations = former.records.read_revocations().values()
            self._former_compromise_times.update(revocation_index.collect_compromise_times(revocations))
            messages.report(*former_keys.check_shared_url(former, crl_url))
        except KeyopsError as error:
            cause = f"The records of a former key of the CA were not read: {error.cause}"
            messages.report(Message("unreadable-ca-history", cause, error.remedy, place=former.certificate))

    def find_compromise_time(self, key_id: str) -> str | None:
        """Return when a key was revoked as compromised, or None if it was not."""
        if key_id in self._former_compromise_times:
            return self._former_compromise_times[key_id]
        if self._update is None:
            return revocation_index.find_compromise_time(self._records, key_id)
        return self._compromise_times.get(key_id)

    @property
    def notices(self) -> list[Message]:
        """What the import of the CA's earlier CRLs has found."""
        return self._update.notices if self._update else []

    @property
    def late(self) -> list[LateRevocations]:
        """The report of the revocations that ``refresh_crl`` was the first to publish."""
        return self._update.late_revocations if self._update else []

    def refresh_crl(self, key: Any) -> bool:
        """Sign a new CRL if one is due, update the index, and return whether the CRL has changed."""
        if self._update is None or not self._may_sign:
            return False
        self._update.apply(key)
        return self._update.is_due and not self._update.is_withheld


def _has_fresh_crl(ca: CertificateAuthority, records: Records, params: protocol.Options) -> bool:
    """Return whether the CA's CRL is fresh, or the CA can have none."""
    return (
        not ca.may_sign_crls
        or crl_dates.read_fresh_next_update(ca, records, params["crl_days"], params.get("offline", False)) is not None
    )


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Issue a certificate for each CSR with a CA key on this host, record it, and refresh the CRL if that is due."""
    if task.step == protocol.DESCRIBE.name:
        return FlowResult(False, [_describe_ca(task.params)])
    try:
        return _issue(task)
    except NotesNeeded:
        return FlowResult(False, [], relay=NOTES_NEEDED)


def _describe_ca(params: protocol.Options) -> protocol.CaRow:
    ca = ca_settings.load_ca(params)
    file = key_file_facts.read(params["key"])
    return protocol.CaRow(algorithm=ca.algorithm, file=file, certificate=_encode_pem(ca.chain[0]))


def _issue(task: HostTask[protocol.Options]) -> FlowResult[str, IssuedRow]:
    """Do the module's work, or raise NotesNeeded before anything is signed."""
    params = task.params
    ca_settings.check_values(params)
    ca = ca_settings.load_ca(params)
    records = Records(params["records"], params["certificate"], ca.key_id)
    unwritable = ca_settings.check_records(records, params)
    is_writable = unwritable is None
    writes_records = is_writable and not task.check_mode
    former_names.attach(ca, params)
    if is_writable and not _has_fresh_crl(ca, records, params):
        require_notes(task.read_relay(protocol.SIGN))  # early, so that the key is not opened in both calls

    with personal_keys.open_keys(params, ["key"]) as (key,):
        ca.check_key(key)
        with records.locked() if writes_records else contextlib.nullcontext():
            has_new_records = is_writable and not records.is_in_use()
            revocations = _Revocations(task, ca, records, is_writable)
            builders, errors = _prepare_certificates(ca, params, revocations, unwritable)  # 1
            if unwritable and builders:
                messages.report(unwritable)
            signed = {}
            if not task.check_mode:
                for index, builder in builders.items():
                    signed[index] = certificate_signing.sign(builder, key)

            has_new_crl = False
            if writes_records:  # 2
                former_names.remember(ca, records)
                records.add_issued(signed.values())
                has_new_crl = revocations.refresh_crl(key)

    messages.report(*revocations.notices)
    rows = [_build_row(signed.get(index), ca) for index in range(len(params["requests"]))]
    for index, error in errors.items():
        rows[index]["error"] = str(error)
        if error.remedy.steps:
            rows[index]["remedies"] = remedies.list_steps([error.remedy])
    extra: dict[str, object] = {"ca_chain": ca.encode_chain()}
    if params.get("offline") or has_new_crl:
        extra["ca_copy"] = ca_copy.build(params, ca)

    if has_new_crl:
        extra["ca_dates"] = crl_dates.describe(ca, records)
    if revocations.late:
        extra["late_revocations"] = revocations.late
    if has_new_records:
        extra["new_records"] = protocol.NewRecords(key_id=ca.key_id, path=records.path)
        extra["started_records"] = [crl_dates.describe_new_records(ca, records)]
    return FlowResult(bool(builders) or has_new_crl, rows, extra=extra)


def _prepare_certificates(
    ca: CertificateAuthority, params: protocol.Options, revocations: _Revocations, unwritable: Message | None
) -> tuple[dict[int, x509.CertificateBuilder], dict[int, IssuerRefused]]:
    """Validate the CSRs. Return the certificates to sign and the refusals, both by the CSR's index."""
    url_extensions = build_url_extensions(params, ca.key_id)
    possession_verified = params.get("possession_verified", False)
    purposes = params.get("purpose")
    supplement = foreign_csrs.Supplement(purposes, params["names"]) if purposes else None
    builders = {}
    errors = {}
    for index, csr_pem in enumerate(params["requests"]):
        try:
            if unwritable and csr_pem not in params["renewals"]:
                messages.refuse(unwritable, IssuerRefused)
            key_id, builder = ca.prepare_certificate(
                csr_pem, params["days"], url_extensions, possession_verified, supplement
            )
            compromise_time = revocations.find_compromise_time(key_id)
            if compromise_time is not None:
                remedy = offer("replace the key", "replace_key", key_id=key_id)
                raise IssuerRefused(
                    f"the key {key_id[:16]}... was revoked as compromised at {compromise_time}, and is "
                    "never certified again",
                    remedy,
                )
            builders[index] = builder
        except IssuerRefused as error:
            if params["on_refusal"] == "fail":
                raise IssuerRefused(f"requests[{index}]: {error.cause}", error.remedy) from error
            errors[index] = error
    return builders, errors


def _build_row(certificate: x509.Certificate | None, ca: CertificateAuthority) -> IssuedRow:
    """Return the module's result entry for one CSR: the certificate with its chain, and the CA certificate, in PEM.

    The chain omits the root, which verifiers already have. ``certificate`` is None if nothing was signed.
    """
    intermediates = [issuer for issuer in ca.chain if not root_certificates.is_loaded_root(issuer)]
    issued = None
    if certificate:
        issued = _encode_pem(certificate)
        for intermediate in intermediates:
            issued += _encode_pem(intermediate)
    return {"issued": issued, "issued_by": _encode_pem(ca.chain[0])}


def _encode_pem(certificate: x509.Certificate) -> str:
    return certificate.public_bytes(serialization.Encoding.PEM).decode()
