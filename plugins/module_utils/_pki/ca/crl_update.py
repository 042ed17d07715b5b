# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Bring a CA's CRL up to date without undoing a revocation. Every CRL is signed through this file.

1. The records take over the revocations of the CA's other keys, and must have every entry of the current CRL.
2. The vault's notes are requested only if a CRL is due, or they have changed since the last comparison.
3. Earlier CRLs are imported before the first CRL, and whenever the records lack a noted revocation.
4. If they still lack one, the CRL is withheld. So is a first CRL that may lack the entries of an earlier one, or
   those of a missing vault. New revocations are recorded nevertheless, so that lost ones can be repeated one by one.
5. A CRL that lists an earlier run's revocation for the first time is reported, because that run may have been killed
   before it told the vault.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from ..._base import messages, remedies
from ..._base.errors import StateError, record_missing_library
from ..._base.formats.names import escape_controls
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.remedies import Remedy, offer
from ..._protocol.issuer_types import CaOptions
from ..._protocol.revocation_notes import LateRevocations, Notes
from ..keys import identity
from . import crl_import, noted_revocations, shared_revocations
from .authority import CertificateAuthority
from .ca_records import Records, Revocation
from .crl import Crl

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)


class NotesNeeded(Exception):
    """The controller has not sent the vault's notes yet. Nothing was recorded or signed."""


def require_notes(notes: Notes | None) -> Sequence[str]:
    """Return the certificates that the vault notes as revoked, or none without a vault. Raise NotesNeeded."""
    if notes is None:
        return []
    if notes["certificates"] is None:
        raise NotesNeeded
    return notes["certificates"]


def has_new_notes(records: Records, notes: Notes | None) -> bool:
    """Return whether the vault has notes that were never compared with these records, as after a restored backup."""
    return notes is not None and records.has_new_notes(notes["digest"])


def _list_doubts(params: CaOptions, earlier: crl_import.EarlierCrls) -> list[messages.Message]:
    doubts = list(earlier.doubts)
    if params["records"] and not os.path.isabs(params["records"]):
        doubts.append(_describe_relative_records(params["certificate"], os.path.abspath(params["records"])))
    return [doubt for doubt in doubts if not messages.is_accepted(doubt)]


def _describe_relative_records(certificate: str, directory: str) -> messages.Message:
    cause = (
        f"The CA {certificate} has no CRL in {directory}. Its option records is a relative path, so an earlier run may "
        "have recorded revocations elsewhere"
    )
    remedy = offer("Set records to the absolute path of the CA's records.", "correct")
    return messages.Message("relative-ca-records", escape_controls(cause), remedy, place=certificate)


def _describe_missing_vault(certificate: str) -> messages.Message:
    cause = (
        f"vault.path: there is no vault, so the records of the CA {certificate} were not compared with the "
        "revocations that it notes"
    )
    remedy = offer("Correct vault.path, or restore the vault", "correct")
    remedy += ", and run again before you publish a CRL. For a new vault, run the playbook vault first"
    return messages.Message("crl-without-vault", escape_controls(cause), remedy, place=certificate)


def _locate_ca_directory(params: CaOptions) -> str:
    return os.path.realpath(os.path.dirname(params["certificate"]))


class CrlUpdate:
    """A CA's revocations and CRL: call ``add``, ``plan`` and ``apply``, in this order, while the records are locked.

    Attributes:
        revocations: By serial number, including those that are not recorded yet.
        is_due: Whether a new CRL is needed.
        refusal: Which noted revocations the due CRL would lack, or None.
        doubts: Why the first CRL may lack other revocations, unless the operator has accepted that.
        notices: What the import of earlier CRLs has found. The caller reports them after ``apply``.
        late_revocations: After ``apply``, the extra result of that name.
    """

    def __init__(
        self, ca: CertificateAuthority, records: Records, params: CaOptions, others: Sequence[CertificateAuthority]
    ) -> None:
        """Read the CRL and all revocations. Raise StateError if one is damaged. ``others`` has the CA's other keys."""
        self._ca = ca
        self._records = records
        self._others = others
        self._params = params
        self._ca_directory = _locate_ca_directory(params)
        self.crl = Crl(ca, records, params["crl_days"], params.get("offline", False))
        self.revocations = records.read_revocations()
        self.is_due = False
        self.refusal: messages.Message | None = None
        self.doubts: list[messages.Message] = []
        self.notices: list[messages.Message] = []
        self.late_revocations: list[LateRevocations] = []
        self._added_serials: set[SerialNumber] = set()
        self._changed_serials: set[SerialNumber] = set()
        self._imported_number = 0
        self._new_notes_digest = ""
        self._unrecorded: list[x509.Certificate] = []
        sources = shared_revocations.list_sources(ca, records, others)
        self.add(shared_revocations.find_missing(records, sources, self.revocations))

    def add(self, revocations: Iterable[Revocation]) -> int:
        """Add revocations that the caller notes in the vault, and return how many of them change something."""
        added = list(revocations)
        self._added_serials.update(revocation.serial for revocation in added)
        return self._merge(added)

    def _merge(self, revocations: Iterable[Revocation]) -> int:
        """Merge revocations with the known ones, and return how many of them change something."""
        count = 0
        for revocation in revocations:
            previous = self.revocations.get(revocation.serial)
            merged = previous.merge(revocation) if previous else revocation
            if merged != previous:
                self.revocations[revocation.serial] = merged
                self._changed_serials.add(revocation.serial)
                count += 1
        return count

    @property
    def is_withheld(self) -> bool:
        """Whether ``plan`` has found that the due CRL must not be signed."""
        return bool(self.refusal or self.doubts)

    def explain_withheld(self) -> StateError:
        """Return why the due CRL is not signed. It repeats the notices, which may show why a CRL was not imported."""
        first = self.refusal.build_error(StateError) if self.refusal else StateError("No CRL is signed")
        cause = ". ".join([first.cause, *(notice.format().removesuffix(".") for notice in self.notices)])
        errors = [StateError(cause, first.remedy), *(doubt.build_acceptable_error(StateError) for doubt in self.doubts)]
        steps = remedies.list_steps(error.remedy for error in errors)
        return StateError(". ".join(map(str, errors)), Remedy(steps=tuple(steps)))

    def check_complete(self) -> None:
        """Raise StateError if the records lack an entry of the current CRL."""
        self.crl.check_complete(self.revocations)

    def plan(self, notes: Notes | None, check_mode: bool) -> None:
        """Decide whether a CRL is due and may be signed. Nothing is written. Raise StateError or NotesNeeded."""
        self.check_complete()  # 1
        if not self._ca.may_sign_crls:
            return
        self.is_due = self.crl.is_due(self.revocations)
        if notes and has_new_notes(self._records, notes):
            self._new_notes_digest = notes["digest"]
        if not self.is_due and not self._new_notes_digest:
            return

        noted = require_notes(notes)  # 2
        unrecorded = noted_revocations.find_unrecorded(self._ca, self._records, noted, self.revocations)
        if unrecorded or self.crl.next_update is None:  # 3
            self.is_due = True
            self._import_earlier_crls(unrecorded, check_mode)
        if notes and notes.get("lacks_vault"):
            self._doubt_notes()
        self._unrecorded = [item for item in unrecorded if item.serial_number not in self.revocations]
        if self._unrecorded:  # 4
            self.refusal = noted_revocations.explain(self._records, self._unrecorded, self._params["certificate"])

    def _doubt_notes(self) -> None:
        """Withhold a first CRL for a missing vault. A later one has all entries of its predecessor, and is signed."""
        doubt = _describe_missing_vault(self._params["certificate"])
        if self.crl.next_update is not None:
            messages.report(doubt)
        elif not messages.is_accepted(doubt):
            self.doubts.append(doubt)

    def apply(self, key: Any) -> None:
        """Record what has changed, and sign the CRL unless it is withheld. ``key`` is used only if a CRL is due."""
        if self._unrecorded:
            noted_revocations.keep(self._records, self._unrecorded)
        self._records.add_revocations(self.revocations[serial] for serial in sorted(self._changed_serials))
        if self.is_withheld:
            return
        if self.is_due:
            unlisted = self.crl.find_unlisted(self.revocations)
            self.crl.write(self.revocations, key, self._imported_number)
            self._report_late([entry for entry in unlisted if entry.serial not in self._added_serials])  # 5
        self.crl.update_index(self.revocations)
        if self._new_notes_digest:
            self._records.mark_notes_compared(self._new_notes_digest)

    def _report_late(self, revocations: Sequence[Revocation]) -> None:
        if not revocations:
            return
        report = LateRevocations(
            key_ids=sorted({revocation.key_id for revocation in revocations if revocation.key_id}),
            serials=[str(revocation.serial) for revocation in revocations],
            certificate=self._ca.chain[0].public_bytes(Encoding.PEM).decode(),
            crl=self.crl.read_pem(),
        )
        self.late_revocations.append(report)

    def _import_earlier_crls(self, noted: Iterable[x509.Certificate], check_mode: bool) -> None:
        """Add the entries of the CA's earlier CRLs, with the key IDs of the recorded and the noted certificates."""
        earlier = crl_import.read(self._ca, self._ca_directory, self._others)
        self._imported_number = earlier.number
        self.notices += earlier.notices
        if self.crl.next_update is None:  # 4
            self.doubts = _list_doubts(self._params, earlier)
        else:  # a CA that has a CRL goes on renewing it, so the doubts only fail the run
            self.notices += earlier.doubts
        if not earlier.revocations:
            return

        key_ids = {serial: key_id for key_id, serial in self._records.list_issued()}
        for certificate in noted:
            key_id = identity.key_id_of_certificate(certificate.public_bytes(Encoding.DER))
            key_ids[SerialNumber(certificate.serial_number)] = key_id
        for path, entries in earlier.revocations.items():
            count = self._merge(replace(entry, key_id=key_ids.get(entry.serial, "")) for entry in entries)
            if count:
                action = "would be imported" if check_mode else "imported"
                cause = escape_controls(f"{count} revocation(s) {action} from the CA's CRL {path}")
                self.notices.append(messages.Message("imported-revocations", cause, place=path))
