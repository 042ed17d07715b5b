# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Revoke certificates with a CA key that is in a file on this host or on a token.

1. A certificate belongs to the CA if its signature verifies; no record is needed.
2. For ``keyCompromise``, the other recorded certificates of each given key are revoked, too.
3. The revocations are recorded, and then the CRL is written, unless it would undo a revocation (_pki/ca/crl_update.py).
   The key is loaded only if a new CRL is due.

A certificate counts as revoked only when the CRL lists it. Without certificates, the CRL is refreshed if that is due;
with ``create_crl: false``, only for a CA that is in use, or that the vault shows to have been in use.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping, Sequence
from dataclasses import replace

from .._base import messages, remedies
from .._base.errors import (
    FileError,
    FormatError,
    IssuerRefused,
    KeyopsError,
    OptionError,
    StateError,
    record_missing_library,
)
from .._base.formats import canonical, times, x509_loading
from .._base.formats.serial_numbers import SerialNumber
from .._base.fs import safe_files
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._lifecycle.certification import former_ca_keys
from .._lifecycle.key_access import personal_keys
from .._pki.ca import (
    ca_copy,
    ca_replies,
    ca_settings,
    crl_dates,
    former_names,
    noted_revocations,
    revocation_index,
    shared_revocations,
)
from .._pki.ca.authority import CertificateAuthority
from .._pki.ca.ca_records import CRL_PEM, KEY_COMPROMISE, Records, Revocation, describe_new_records
from .._pki.ca.crl_update import CrlUpdate, NotesNeeded, has_new_notes, require_notes
from .._pki.keys import identity, pem, root_certificates
from .._protocol import revoked_certificates as protocol
from .._protocol.issuer_types import RevocationRow
from .._protocol.revocation_notes import BANS_NEEDED, NOTES_NEEDED

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)


class _CrlWithheld(KeyopsError):
    """The revocations are recorded, but no CRL is signed."""


def dispatch(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Run the step that the controller requests."""
    if task.step == protocol.PUBLISH.name:
        from .._pki.ca import crl_publication

        return crl_publication.publish(task.read_relay(protocol.PUBLISH), task.check_mode)
    return run(task)


def run(task: HostTask[protocol.Options]) -> FlowResult[str, RevocationRow]:
    """Revoke those of the given certificates that this CA issued, and update its CRL."""
    certificates = read_certificates(task.params["certificates"]) if task.step != protocol.COPY.name else []
    ca = CertificateAuthority(safe_files.read_file(task.params["certificate"], follow_links=True))
    former_names.attach(ca, task.params)
    if task.step == protocol.COPY.name:
        copy = ca_copy.build(task.params, ca)
        return FlowResult(False, [], relay="", extra={"ca_copy": copy})

    try:
        outcome = former_ca_keys.run_with_each_key(task, ca, certificates, _process_certificates)
    except NotesNeeded:
        return FlowResult(False, [], relay=NOTES_NEEDED)
    if outcome.relay and outcome.relay.startswith(BANS_NEEDED):
        return outcome

    extra = dict(outcome.extra)
    records = Records(task.params["records"], task.params["certificate"], ca.key_id)
    days = task.params.get("days")
    if days is not None:
        messages.report(*ca.check_expiry(days, times.now(), task.params["certificate"]))
        extra["ca_lineage"] = ca.list_key_identifiers()
        extra["ca_subject"] = {"name_id": ca.name_id, "is_root": root_certificates.is_loaded_root(ca.chain[0])}
    if days is not None or outcome.changed:
        extra["ca_dates"] = crl_dates.describe(ca, records)
    if days is not None and not outcome.changed and not records.exists():
        extra["missing_records"] = records.path
    if days is not None or task.params.get("offline"):
        extra["ca_copy"] = ca_copy.build(task.params, ca)
    if task.step == protocol.REVOKE_AND_COPY.name:
        extra["full_copy"] = _build_full_copy(task.params, ca)
    notes = task.read_relay(protocol.REVOKE)
    if notes and notes.get("lists_revoked"):
        extra["revoked_keys"] = records.read_revoked_keys()
        extra["ca_chain"] = ca.encode_chain()  # both are for the address book
    return replace(outcome, extra=extra)


def _build_full_copy(params: protocol.Options, ca: CertificateAuthority) -> protocol.ReportedCopy | None:
    """Return the CA's certificates and CRLs, or None if one is unreadable. The step ``COPY`` then reports why."""
    with_crls: protocol.Options = {**params, "offline": True}
    try:
        with messages.hold():  # the renewal has reported on the CA's files
            return ca_copy.build(with_crls, ca)
    except KeyopsError:
        return None


def _process_certificates(
    task: HostTask[protocol.Options], ca: CertificateAuthority, others: Sequence[CertificateAuthority]
) -> FlowResult[str, RevocationRow]:
    """Do the module's work with one key of the CA, or raise NotesNeeded before anything is recorded.

    A failure is reported in the rows of the certificates. It is raised only if there are no certificates.
    """
    certificates = read_certificates(task.params["certificates"])
    revocable, rows = _select_revocable(ca, certificates)  # 1

    extra: Mapping[str, object] = {}
    changed = False
    error_class = IssuerRefused.__name__
    records = Records(task.params["records"], task.params["certificate"], ca.key_id)
    has_new_records = False
    if revocable or (not certificates and _needs_crl(task, ca)):
        try:
            had_records = records.is_in_use()
            changed, newly_listed, extra = _revoke(task, ca, others, list(revocable.values()))  # 2, 3
            has_new_records = not had_records
            rows.update(_describe_revoked(ca, records, revocable, newly_listed))
        except _CrlWithheld as refusal:
            if not certificates:
                raise StateError(refusal.cause, refusal.remedy) from None
            for der in revocable:
                rows[der] = build_failed_row(der, refusal)
                rows[der]["recorded"] = not task.check_mode
            error_class = StateError.__name__
        except KeyopsError as error:
            if not certificates:
                raise
            for der in revocable:
                rows[der] = build_failed_row(der, error)
            error_class = type(error).__name__

    results = [rows[der] for der in certificates]
    if has_new_records:
        extra = {**extra, "started_records": [crl_dates.describe_new_records(ca, records)]}
    if ca.former_names:
        extra = {**extra, "former_crls": former_names.list_crls(ca, records)}
    return FlowResult(changed, results, relay=error_class, extra=extra)


def _select_revocable(
    ca: CertificateAuthority, certificates: Sequence[bytes]
) -> tuple[dict[bytes, x509.Certificate], dict[bytes, RevocationRow]]:
    """Return, by DER, the certificates that this key of the CA can revoke, and the rows of all others."""
    revocable = {}
    rows = {}
    for der in certificates:
        try:
            certificate = x509_loading.load_certificate(der)
        except FormatError:
            rows[der] = build_row(der, "unknown", "the library cryptography cannot parse it, so no CA can be verified")
            continue
        if not ca.has_signed(certificate):
            rows[der] = build_row(der, "unknown")
        elif _read_key_id(certificate) == ca.key_id:
            rows[der] = build_row(der, "failed", "a CA cannot revoke itself; remove it from the trust stores")
        else:
            revocable[der] = certificate
    return revocable, rows


def _describe_revoked(
    ca: CertificateAuthority,
    records: Records,
    revoked: Mapping[bytes, x509.Certificate],
    newly_listed: Sequence[Revocation],
) -> dict[bytes, RevocationRow]:
    """Return, by DER, the row of each revoked certificate. One under a former name of the CA names its own CRL."""
    new_serials = {revocation.serial for revocation in newly_listed}
    rows = {}
    for der, certificate in revoked.items():
        rows[der] = build_row(der, "revoked", changed=certificate.serial_number in new_serials)
        if certificate.issuer != ca.chain[0].subject:
            _subject, name_id = ca_replies.hash_names(der)
            rows[der]["crl"] = records.locate_under_name(name_id, CRL_PEM)
    return rows


def _needs_crl(task: HostTask[protocol.Options], ca: CertificateAuthority) -> bool:
    """Return whether a task without certificates must examine the CA's CRL."""
    params = task.params
    if params.get("create_crl", True):
        return True
    if not ca.may_sign_crls:
        return False
    records = Records(params["records"], params["certificate"], ca.key_id)
    if records.is_in_use():
        return True

    notes = task.read_relay(protocol.REVOKE)
    if not has_new_notes(records, notes):
        return False
    return bool(noted_revocations.find_unrecorded(ca, records, require_notes(notes), ()))


def read_certificates(texts: Sequence[str]) -> list[bytes]:
    """Return the DER of the first certificate of each PEM text, or raise OptionError."""
    certificates = []
    for index, text in enumerate(texts):
        try:
            first = pem.read_contents(text, pem.CERTIFICATE)[0]
            identity.key_id_of_certificate(first)  # only checks the structure, and accepts more than cryptography
        except FormatError as error:
            raise OptionError(f"certificates[{index}]: it is not a certificate in PEM; give its text") from error
        certificates.append(first)
    return certificates


def build_row(der: bytes, state: str, problem: str | None = None, changed: bool = False) -> RevocationRow:
    """Return the item of ``results`` that reports a certificate's revocation state."""
    return {"digest": canonical.hash_bytes(der), "state": state, "changed": changed, "problem": problem}


def build_failed_row(der: bytes, error: KeyopsError) -> RevocationRow:
    """Return the item of ``results`` for a certificate whose revocation an error has prevented."""
    row = build_row(der, "failed", str(error))
    if error.remedy.steps:
        row["remedies"] = remedies.list_steps([error.remedy])
    return row


def _read_key_id(certificate: x509.Certificate) -> str:
    """Return the SHA-256 digest of the certificate's public key, even if the library does not know its type."""
    return identity.key_id_of_certificate(certificate.public_bytes(Encoding.DER))


def _revoke(
    task: HostTask[protocol.Options],
    ca: CertificateAuthority,
    others: Sequence[CertificateAuthority],
    certificates: Sequence[x509.Certificate],
) -> tuple[bool, list[Revocation], Mapping[str, object]]:
    """Record the revocations, and issue a new CRL if one is due.

    Returns:
        Whether the CRL changed, the revocations that are new in it, and the module's return values about the CRL.
    """
    params = task.params
    if not ca.may_sign_crls:
        raise IssuerRefused("the CA certificate lacks the key usage cRLSign; reissue it with that usage")
    records = Records(params["records"], params["certificate"], ca.key_id)
    try:
        records.check_writable()
    except FileError as error:
        raise FileError(f"{error}. Set records of the CA to a writable directory") from error

    with contextlib.nullcontext() if task.check_mode else records.locked():
        notes = task.read_relay(protocol.REVOKE)
        if not certificates and not has_new_notes(records, notes):
            unchanged = _describe_current_crl(ca, records, params["crl_days"], params.get("offline", False))
            sources = shared_revocations.list_sources(ca, records, others)
            if unchanged is not None and not shared_revocations.find_missing(records, sources):
                return False, [], unchanged

        update = CrlUpdate(ca, records, params, others)
        update.add(_list_revocations(records, certificates, params["reason"]))  # 2
        update.plan(notes, task.check_mode)
        unlisted = update.crl.find_unlisted(update.revocations)
        is_new = not records.is_in_use()
        if not task.check_mode:
            _record_former_names(ca, records, certificates)
        _apply(task, ca, update)  # 3

    if is_new:
        messages.report(describe_new_records(records.path, task.check_mode))
    if update.is_withheld:
        withheld = update.explain_withheld()
        raise _CrlWithheld(withheld.cause, withheld.remedy)
    messages.report(*update.notices)
    serials = [str(revocation.serial) for revocation in unlisted]
    result = protocol.CrlResult(crl=update.crl.path, next_update=update.crl.next_update, serials=serials)
    if update.late_revocations:
        return update.is_due, unlisted, {**result, "late_revocations": update.late_revocations}
    return update.is_due, unlisted, result


def _record_former_names(ca: CertificateAuthority, records: Records, certificates: Sequence[x509.Certificate]) -> None:
    """Record the certificates that another tool has issued under a former name, which then needs its CRL."""
    under_former_names = [certificate for certificate in certificates if certificate.issuer != ca.chain[0].subject]
    if not under_former_names:
        return
    recorded = {serial for _key_id, serial in records.list_issued()}
    records.add_issued(certificate for certificate in under_former_names if certificate.serial_number not in recorded)


def _apply(task: HostTask[protocol.Options], ca: CertificateAuthority, update: CrlUpdate) -> None:
    """Check the CA's key if a CRL is due, and write the records and the CRL, except in check mode."""
    with contextlib.ExitStack() as stack:
        key = None
        if update.is_due:
            (key,) = stack.enter_context(personal_keys.open_keys(task.params, ["key"]))
            ca.check_key(key)
        if not task.check_mode:
            update.apply(key)


def _describe_current_crl(
    ca: CertificateAuthority, records: Records, days: int, is_offline: bool
) -> protocol.CrlResult | None:
    """Return the module's return values if the CRL is fresh and the index shows that it is complete; else None."""
    ca_settings.check_crl_days(days)
    next_update = crl_dates.read_fresh_next_update(ca, records, days, is_offline)
    if next_update is None or not revocation_index.is_current(records):
        return None
    return {"crl": os.path.join(records.path, CRL_PEM), "next_update": times.format_time(next_update), "serials": []}


def _list_revocations(records: Records, certificates: Sequence[x509.Certificate], reason: str) -> list[Revocation]:
    """Return the requested revocations. For ``keyCompromise``, include all recorded certificates of the same keys."""
    key_id_by_serial = {
        SerialNumber(certificate.serial_number): _read_key_id(certificate) for certificate in certificates
    }
    if any(certificate.serial_number <= 0 for certificate in certificates):
        raise IssuerRefused("a CRL cannot list a serial number that is not positive; replace the CA")
    if reason == KEY_COMPROMISE:
        compromised = set(key_id_by_serial.values())
        for key_id, serial in records.list_issued():
            if key_id in compromised:
                key_id_by_serial[serial] = key_id

    now = times.format_time(times.now())
    return [Revocation(serial, key_id, reason, now) for serial, key_id in key_id_by_serial.items()]
