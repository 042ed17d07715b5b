# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The CRL of a CA (RFC 5280 section 5), as ``crl.pem`` and ``crl.der`` in the directory of its records.

A new one is due when the revocations have changed, or a third of the current one's period has passed. A CRL is never
replaced by one that lacks any of its entries: that would make a revoked certificate valid again.
The CRLs of the key's former names (former_names.py) are signed with it.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Mapping
from typing import Any

from ..._base.errors import StateError, record_missing_library
from ..._base.formats import times
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.fs import safe_files
from ..keys import certificate_signing
from . import ca_settings, crl_dates, former_names, revocation_index
from .authority import BACKDATING, CertificateAuthority, get_utc_time
from .ca_records import CRL_DER, CRL_PEM, Records, Revocation

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_MAX_SIZE = 256 * 1024 * 1024


class Crl:
    """A CA's current CRL, which can be replaced. Use it while the records are locked."""

    def __init__(self, ca: CertificateAuthority, records: Records, days: int, is_offline: bool = False) -> None:
        """Load the CA's current CRL, if there is one.

        Raises:
            OptionError: ``days``, the validity period of a new CRL, is out of range.
            StateError: The CRL is damaged.
        """
        ca_settings.check_crl_days(days)
        self._ca = ca
        self._records = records
        self._days = days
        self._is_offline = is_offline
        self.path = os.path.join(records.path, CRL_PEM)
        self._der_path = os.path.join(records.path, CRL_DER)

        file = safe_files.read_existing(self.path, _MAX_SIZE)
        try:
            self._current = x509.load_pem_x509_crl(file.content) if file else None
            self._entries = {SerialNumber(entry.serial_number): read_reason(entry) for entry in self._current or ()}
        except ValueError as error:
            raise StateError(f"{self.path} is damaged: remove it and run again") from error

    @property
    def next_update(self) -> str | None:
        """The nextUpdate time of the current CRL, if there is one."""
        if self._current is None:
            return None
        return times.format_time(get_utc_time(self._current, "next_update"))

    def read_pem(self) -> str:
        """Return the content of the CRL's file."""
        return safe_files.read_file(self.path, _MAX_SIZE).decode()

    def check_complete(self, revocations: Mapping[SerialNumber, Revocation]) -> None:
        """Raise StateError if the CRL lists a serial number that is missing from the CA's recorded ``revocations``."""
        lost = sorted(self._entries.keys() - revocations.keys())
        if lost:
            raise StateError(
                f"{self.path} lists the serial number {lost[0]}, which is missing from the CA's records: restore the "
                "directory revoked from a backup"
            )

    def find_unlisted(self, revocations: Mapping[SerialNumber, Revocation]) -> list[Revocation]:
        """Return the revocations that the CRL lacks, or lists with another reason."""
        return [
            revocation for serial, revocation in revocations.items() if self._entries.get(serial) != revocation.reason
        ]

    def is_due(self, revocations: Mapping[SerialNumber, Revocation]) -> bool:
        """Return whether a new CRL is needed: it is missing or outdated, or a third of its period has passed."""
        if self._current is None or self.find_unlisted(revocations):
            return True

        der_file = safe_files.read_existing(self._der_path, _MAX_SIZE)
        if der_file is None or der_file.content != self._current.public_bytes(Encoding.DER):
            return True

        is_fresh = crl_dates.is_fresh(get_utc_time(self._current, "next_update"), self._days, self._is_offline)
        return not is_fresh or self._current.issuer != self._ca.chain[0].subject

    def write(self, revocations: Mapping[SerialNumber, Revocation], key: Any, imported_number: int) -> None:
        """Sign new CRLs with a number above the current and the imported one, and replace their PEM and DER files."""
        now = times.now()
        # The time keeps the numbers increasing even if the last CRL was lost.
        number = max(int(now.timestamp()), read_number(self._current) + 1, imported_number + 1)

        # Backdated for slow clocks, and no entry may be later than its CRL (RFC 5280 section 5.1.2.4).
        this_update = now - BACKDATING
        entries = [_build_entry(revocation, this_update) for revocation in revocations.values()]
        builder = x509.CertificateRevocationListBuilder(revoked_certificates=entries)
        builder = builder.last_update(this_update).next_update(now + datetime.timedelta(days=self._days))
        builder = builder.add_extension(x509.CRLNumber(number), critical=False)

        # The CRL of the current name is the last, so that it is still due after a killed run.
        former_names.remember(self._ca, self._records)
        for former in self._ca.former_names:
            directory = os.path.dirname(self._records.locate_under_name(former.name_id, CRL_PEM))
            if former.may_sign_crls and former_names.is_needed(former, self._records):
                former_names.remember(former, self._records)
                _sign(builder, former, key, directory)
            else:
                _remove_files(directory)
        self._current = _sign(builder, self._ca, key, self._records.path)
        self._entries = {serial: revocation.reason for serial, revocation in revocations.items()}
        # This run has read all revocations anyway, so it also does the cleanup that takes longer with the history.
        self._records.remove_abandoned_files()

    def update_index(self, revocations: Mapping[SerialNumber, Revocation]) -> None:
        """Index the revocations if there are any, and the CRL lists them all."""
        if revocations and not self.find_unlisted(revocations):
            revocation_index.update(self._records, revocations.values())


def read_number(crl: x509.CertificateRevocationList | None) -> int:
    """Return the number of a CRL, or 0 if there is none."""
    if crl is not None:
        for extension in crl.extensions:
            if isinstance(extension.value, x509.CRLNumber):
                return extension.value.crl_number
    return 0


def read_reason(entry: x509.RevokedCertificate) -> str:
    """Return the revocation reason of a CRL entry, or "" if it has none."""
    for extension in entry.extensions:
        if isinstance(extension.value, x509.CRLReason):
            return extension.value.reason.value
    return ""


def _sign(
    builder: x509.CertificateRevocationListBuilder, ca: CertificateAuthority, key: Any, directory: str
) -> x509.CertificateRevocationList:
    """Sign a CRL under one name of the CA, and replace its files in a directory."""
    builder = builder.issuer_name(ca.chain[0].subject).add_extension(ca.build_key_identifier(), critical=False)
    signed: x509.CertificateRevocationList = certificate_signing.sign(builder, key)
    pem_file = safe_files.NewFile(os.path.join(directory, CRL_PEM), signed.public_bytes(Encoding.PEM), 0o644)
    der_file = safe_files.NewFile(os.path.join(directory, CRL_DER), signed.public_bytes(Encoding.DER), 0o644)
    safe_files.replace_all([pem_file, der_file])
    return signed


def _remove_files(directory: str) -> None:
    """Remove the CRL of a former name, if it has one."""
    for name in (CRL_PEM, CRL_DER):
        path = os.path.join(directory, name)
        if os.path.lexists(path):
            safe_files.remove(path)


def _build_entry(revocation: Revocation, this_update: datetime.datetime) -> x509.RevokedCertificate:
    """Build the CRL entry for a revoked certificate, with its serial number, revocation date and reason."""
    builder = x509.RevokedCertificateBuilder().serial_number(int(revocation.serial))
    builder = builder.revocation_date(min(times.parse(revocation.revoked_at), this_update))
    if revocation.reason:
        builder = builder.add_extension(x509.CRLReason(x509.ReasonFlags(revocation.reason)), critical=False)
    return builder.build()
