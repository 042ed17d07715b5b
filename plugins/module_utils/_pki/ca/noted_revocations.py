# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the certificates of a CA that the vault notes as revoked, and keep those that the CA's records lack.

A note proves nothing, because an archiver can write one. It can withhold a CRL, but never adds to one. The CA keeps
such a certificate as ``noted/<serial>.pem``, so that a task without a vault withholds the CRL too. Only someone who can
write the records can overrule the note, by renaming that file to ``<serial>.dismissed``.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Sequence

from ..._base.errors import FormatError, record_missing_library
from ..._base.formats import times, x509_loading
from ..._base.formats.names import escape_controls, join_first
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.fs import safe_directories, safe_files
from ..._base.messages import Message
from ..._base.remedies import offer
from ..keys import identity, pem
from .authority import CertificateAuthority, get_utc_time
from .ca_records import Records

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_MAX_NAMED = 5


def find_unrecorded(
    ca: CertificateAuthority, records: Records, noted: Iterable[str], recorded: Collection[SerialNumber]
) -> list[x509.Certificate]:
    """Return the CA's unexpired certificates that are noted as revoked, but neither recorded as such nor dismissed.

    Args:
        noted: The PEM certificates that the vault notes as revoked. Those that the CA has kept count too.
        recorded: The serial numbers of the recorded revocations.
    """
    texts = [text.encode() for text in noted]
    texts += [safe_files.read_file(path) for path in records.list_noted()]
    unrecorded = {}
    for text in texts:
        certificate = _parse(text)
        if certificate is None:
            continue
        serial = SerialNumber(certificate.serial_number)
        if serial in recorded or not _is_revocable(ca, certificate):
            continue
        if not os.path.lexists(_build_path(records, certificate, "dismissed")):
            unrecorded[serial] = certificate
    return [unrecorded[serial] for serial in sorted(unrecorded)]


def keep(records: Records, certificates: Iterable[x509.Certificate]) -> None:
    """Store the certificates for which a CRL is withheld. The caller holds the lock."""
    safe_directories.create_with_parents(os.path.join(records.path, "noted"), 0o755)
    files = []
    for certificate in certificates:
        path = _build_path(records, certificate, "pem")
        files.append(safe_files.NewFile(path, certificate.public_bytes(Encoding.PEM), 0o644))
    safe_files.write_new(files)


def explain(records: Records, certificates: Sequence[x509.Certificate], ca_certificate: str) -> Message:
    """Return why no CRL is signed, with the remedies."""
    names = []
    for certificate in certificates[:_MAX_NAMED]:
        subject = escape_controls(certificate.subject.rfc4514_string())
        names.append(f"serial {SerialNumber(certificate.serial_number)} ({subject})")
    cause = (
        "No CRL is signed, because it would make revoked certificates valid again: the vault notes the revocation of "
        f"{join_first(names, _MAX_NAMED, total=len(certificates))}, which the CA's records lack"
    )
    ca_directory = os.path.realpath(os.path.dirname(ca_certificate))
    copy = offer("copy the last published CRL to", "restore_crl", path=ca_directory)
    remedy = f"Restore {records.path} from a backup, or " + copy
    remedy += (
        f" {ca_directory}, and run again. If both are lost, revoke each certificate again: repeat the playbook "
        f"compromise for its key, or give {records.path}/noted/SERIAL.pem to the module revoked_certificates. If a "
        "note is forged or mistaken, rename that file to SERIAL.dismissed"
    )
    return Message("forgotten-revocation", cause, remedy, place=ca_certificate)


def _parse(text: bytes) -> x509.Certificate | None:
    """Return a PEM certificate, or None if it is malformed: a note that cannot be verified must not stop the CA."""
    try:
        return x509_loading.load_certificate(pem.read_contents(text, pem.CERTIFICATE)[0])
    except FormatError:
        return None


def _is_revocable(ca: CertificateAuthority, certificate: x509.Certificate) -> bool:
    """Return whether the CA has signed a certificate, and its CRL can and must list it once it is revoked."""
    try:
        if not ca.has_signed(certificate):
            return False
    except ValueError:  # its issuer's name is malformed
        return False
    if certificate.serial_number <= 0 or get_utc_time(certificate, "not_valid_after") < times.now():
        return False
    return identity.key_id_of_certificate(certificate.public_bytes(Encoding.DER)) != ca.key_id


def _build_path(records: Records, certificate: x509.Certificate, suffix: str) -> str:
    return os.path.join(records.path, "noted", f"{SerialNumber(certificate.serial_number)}.{suffix}")
