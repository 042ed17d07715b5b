# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the revocations from a CA's earlier CRLs, which are in the directory of its certificate.

Only a CRL that the CA's key has signed counts, whether or not it has expired. A weak hash is accepted, because an
import can only revoke. Of several CRLs, all entries count.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._base import algorithms
from ..._base.errors import record_missing_library
from ..._base.formats import times
from ..._base.formats.names import escape_controls
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.messages import Message
from . import crl_dates, crl_search
from .authority import CertificateAuthority, get_utc_time
from .ca_records import REASONS, Revocation
from .crl import read_number, read_reason

try:
    from cryptography import x509
    from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
    from cryptography.hazmat.primitives.asymmetric import ec, padding
except ImportError as error:
    record_missing_library(error)

#: RFC 5280 allows 20 octets for serial numbers and CRL numbers, and the first bit is the sign.
_NUMBER_LIMIT = 2**159
_RSASSA_PSS = "1.2.840.113549.1.1.10"


@dataclass
class EarlierCrls:
    """The content of a CA's earlier CRLs.

    Attributes:
        revocations: The entries by the path of their file. They have no key IDs.
        number: The greatest CRL number.
        doubts: One for each file or directory that may have further revocations.
        notices: One for each CRL with entries that cannot be imported.
    """

    revocations: dict[str, list[Revocation]] = field(default_factory=dict)
    number: int = 0
    doubts: list[Message] = field(default_factory=list)
    notices: list[Message] = field(default_factory=list)


def read(ca: CertificateAuthority, directory: str, others: Sequence[CertificateAuthority]) -> EarlierCrls:
    """Read the CA's CRLs in a directory. One that names the CA as its issuer and is unusable is a doubt.

    The CRLs of the CA's other keys have the same issuer name, and are ignored.
    """
    earlier = EarlierCrls()
    for path, encoded in crl_search.find_crls(directory, earlier.doubts):
        defect = _add_crl(earlier, ca, path, encoded)
        if defect and not any(_has_signed(other, encoded) for other in others):
            earlier.doubts.append(crl_search.describe_file(path, f"names this CA as its issuer, but {defect}"))
    return earlier


def _has_signed(ca: CertificateAuthority, encoded: bytes) -> bool:
    try:
        _verify(x509.load_der_x509_crl(encoded), ca.chain[0].public_key())
    except (InvalidSignature, ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion):
        return False
    return True


def _add_crl(earlier: EarlierCrls, ca: CertificateAuthority, path: str, encoded: bytes) -> str | None:
    """Add the entries of a DER CRL if it is the CA's. Return why it is unusable, if it claims to be."""
    subject = ca.chain[0].subject
    names_ca = crl_dates.read_issuer(encoded) == subject.public_bytes()
    try:
        crl = x509.load_der_x509_crl(encoded)
        names_ca = names_ca or crl.issuer == subject
        if not names_ca or (_names_another_key(crl, ca) and not _has_signed(ca, encoded)):
            return None
        _verify(crl, ca.chain[0].public_key())
        revocations = _read_entries(crl)
        number = read_number(crl)
    except InvalidSignature:
        return "its signature does not verify with the CA's key"
    except (ValueError, TypeError, UnsupportedAlgorithm, x509.InvalidVersion, x509.DuplicateExtension) as error:
        return f"it cannot be read ({error})" if names_ca else None

    if number + 1 < _NUMBER_LIMIT:
        earlier.number = max(earlier.number, number)
    invalid_serials = []
    for revocation in revocations:
        if 0 < revocation.serial < _NUMBER_LIMIT:
            earlier.revocations.setdefault(path, []).append(revocation)
        else:
            invalid_serials.append(str(revocation.serial))
    if invalid_serials:
        cause = (
            f"No new CRL can list the serial number(s) {', '.join(invalid_serials)}, which RFC 5280 forbids, of the "
            f"CRL {path}"
        )
        earlier.notices.append(Message("unlistable-serial-number", escape_controls(cause), place=path))
    return None


def _names_another_key(crl: x509.CertificateRevocationList, ca: CertificateAuthority) -> bool:
    """Return whether a CRL's authority key identifier is not the CA's, as that of a removed former key."""
    for extension in crl.extensions:
        if isinstance(extension.value, x509.AuthorityKeyIdentifier):
            return extension.value.key_identifier not in (None, ca.build_key_identifier().key_identifier)
    return False


def _verify(crl: x509.CertificateRevocationList, key: Any) -> None:
    """Raise InvalidSignature unless the key has signed the CRL.

    ``is_signature_valid`` is the last resort: it lacks EdDSA in old releases of cryptography, and SHA-1 in new ones.
    """
    scheme = algorithms.find_signature_scheme(key, "Public")
    if scheme in algorithms.PURE_SCHEMES:
        key.verify(crl.signature, crl.tbs_certlist_bytes)
    elif scheme == algorithms.ECDSA and crl.signature_hash_algorithm is not None:
        key.verify(crl.signature, crl.tbs_certlist_bytes, ec.ECDSA(crl.signature_hash_algorithm))
    elif scheme == algorithms.RSA_SIGNATURE and crl.signature_algorithm_oid.dotted_string != _RSASSA_PSS:
        key.verify(crl.signature, crl.tbs_certlist_bytes, padding.PKCS1v15(), crl.signature_hash_algorithm)
    elif not crl.is_signature_valid(key):
        raise InvalidSignature


def _read_entries(crl: x509.CertificateRevocationList) -> list[Revocation]:
    """Return the entries that revoke a certificate of the CRL's own issuer."""
    now = times.now()
    revocations = []
    is_own = True
    for entry in crl:
        for extension in entry.extensions:
            # In an indirect CRL, this also applies to the entries that follow (RFC 5280 section 5.3.3).
            if isinstance(extension.value, x509.CertificateIssuer):
                is_own = crl.issuer in extension.value.get_values_for_type(x509.DirectoryName)
        reason = read_reason(entry)
        if is_own and reason in REASONS:
            # A date in the future would postpone the validity of the whole new CRL.
            revoked_at = min(get_utc_time(entry, "revocation_date"), now)
            revocations.append(Revocation(SerialNumber(entry.serial_number), "", reason, times.format_time(revoked_at)))
    return revocations
