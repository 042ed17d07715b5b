# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the unexpired certificates that the vault knows for some keys, whether or not they are revoked."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.serial_numbers import SerialNumber
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._protocol.descriptions import CertificateDescription
from ..vault.contract import Vault
from . import known_keys
from .entries.key_notes import KnownCertificate
from .key_evidence import Archives


@dataclass(frozen=True)
class Certificate:
    """An unexpired certificate; ``description`` describes it as private_key_info does."""

    digest: str
    key_id: str
    der: bytes = field(repr=False)
    description: CertificateDescription = field(repr=False)

    @property
    def serial(self) -> SerialNumber:
        """The serial number."""
        return SerialNumber.parse(self.description["serial"])

    @property
    def summary(self) -> str:
        """A line with the serial number, issuer and subject, by which the CA can find the certificate."""
        issued = f"serial {self.description['serial']} of {self.description['issuer']}"
        return f"{issued}, for {self.description['subject']} (SHA-256 {self.digest[:16]}...)"


def read(
    vault: Vault, archives: Archives, key_ids: Collection[str], additional: Iterable[KnownCertificate] = ()
) -> list[Certificate]:
    """Return the unexpired certificates of these keys from the vault's notes, their archives and ``additional``."""
    candidates = known_keys.list_certificates(vault, archives, key_ids)
    candidates.update(certificate.der for certificate in additional)
    return [certificate for certificate in parse_unexpired(candidates) if certificate.key_id in key_ids]


def parse_unexpired(candidates: Iterable[bytes]) -> list[Certificate]:
    """Return those of the DER certificates that are well-formed and have not expired."""
    return [certificate for certificate in _parse(candidates) if not _has_expired(certificate)]


def list_expired_serials(candidates: Iterable[bytes]) -> list[SerialNumber]:
    """Return the serial numbers that only expired ones among these DER certificates have."""
    certificates = _parse(candidates)
    unexpired = {certificate.serial for certificate in certificates if not _has_expired(certificate)}
    return sorted({certificate.serial for certificate in certificates} - unexpired)


def _has_expired(certificate: Certificate) -> bool:
    not_after = certificate.description["not_after"]
    return bool(not_after and not_after < times.format_time(times.now()))


def _parse(candidates: Iterable[bytes]) -> list[Certificate]:
    certificates = []
    for der in sorted(candidates):
        try:
            facts = certificate_reading.read_tolerantly(der, "")
            description = describe.describe_certificate(facts)
        except FormatError:
            continue  # no client would accept it either
        certificates.append(Certificate(canonical.hash_bytes(der), facts.key_id, der, description))
    return certificates
