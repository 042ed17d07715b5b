# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write a CA's CRLs into the directory from which a web server serves them.

- Each file is DER, is world-readable and appears atomically. Nothing is read or written through a link in its place.
- No CRL is replaced by one that lacks an unexpired revocation, or by an older one.
- Another CA's CRL is not replaced before it expires, because its clients would lose it.
- A file that is no CRL is never replaced.
- One file's problem stops no other file.
"""

from __future__ import annotations

import os
from collections.abc import Collection

from ..._base.errors import FormatError, KeyopsError, StateError, record_missing_library
from ..._base.formats import times
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.fs import safe_directories, safe_files
from ..._base.host_task import FlowResult
from ..._base.remedies import Remedy
from ..._protocol.revoked_certificates import PublicationRequest, PublishedRow
from ..keys import certificate_signature
from . import crl_sets, trusted_cas
from .authority import get_utc_time

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

_FILE_MODE = 0o644
_DIRECTORY_MODE = 0o755


class _LostRevocations(StateError):
    """The published CRL lists serial numbers that the new one lacks."""

    def __init__(self, path: str, serials: Collection[SerialNumber]) -> None:
        super().__init__(
            f"{path} revokes the serial number {min(serials)}, which the CA's CRL lacks, so it was not replaced",
            Remedy(
                "Copy that file into the directory of the CA certificate, delete crl.pem from the CA's records, and "
                "run again. If another key has signed it, or those certificates have expired, move it away instead"
            ),
        )
        self.serials = serials


def publish(request: PublicationRequest, check_mode: bool) -> FlowResult[None, PublishedRow]:
    """Write each CRL that the directory lacks, and return a row for each."""
    rows = []
    for name, text in request["crls"].items():
        row = PublishedRow(name=name, changed=False, error=None, lost_serials=[])
        try:
            row["changed"] = _publish_file(request, name, text, check_mode)
        except _LostRevocations as error:
            row["error"] = error.build_row()
            row["lost_serials"] = [str(serial) for serial in sorted(error.serials)]
        except KeyopsError as error:
            row["error"] = error.build_row()
        rows.append(row)
    return FlowResult(any(row["changed"] for row in rows), rows)


def is_signed_by_key_of(crl: x509.CertificateRevocationList, certificate: x509.Certificate) -> bool:
    """Return whether a CA's key has signed a CRL, under any of its names."""
    return certificate_signature.is_signed_by(crl, certificate.public_key())


def _publish_file(request: PublicationRequest, name: str, text: str, check_mode: bool) -> bool:
    """Write one CRL unless its file is current, and return whether the file has changed."""
    directory = request["directory"]
    path = os.path.join(directory, name)
    crl = crl_sets.parse(text.encode())[0]
    content = crl.public_bytes(Encoding.DER)
    existing = safe_files.read_existing(path, crl_sets.MAX_FILE_SIZE)
    if existing and existing.content == content and existing.mode == _FILE_MODE:
        return False
    if existing and not _may_replace(path, existing.content, crl, request):
        return False

    if os.path.isdir(directory):
        safe_files.check_target(path)
    elif not check_mode:
        safe_directories.create_with_parents(directory, _DIRECTORY_MODE)
    if not check_mode:
        safe_files.replace_all([safe_files.NewFile(path, content, _FILE_MODE)], observed=[existing])
    return True


def _may_replace(path: str, content: bytes, crl: x509.CertificateRevocationList, request: PublicationRequest) -> bool:
    """Return False if a file has a later CRL of the same CA. Raise StateError if it must stay for another reason."""
    try:
        published = crl_sets.parse(content)[0]
    except FormatError:  # a wrong directory or URL may name any file, even a key
        remedy = Remedy("Correct crl_directory or crl_url. If it is a damaged CRL, move it away")
        raise StateError(f"{path} is not a CRL, so it was not replaced", remedy) from None

    is_own = any(is_signed_by_key_of(published, signer) for signer in trusted_cas.load(request["signers"]))
    if not (is_own or crl_sets.expires_by(published, times.now())):
        raise StateError(
            f"{path} is the CRL of another CA, so it was not replaced",
            Remedy("Give each CA its own crl_url. If no client needs that file, move it away"),
        )

    serials = crl_sets.list_serials(crl)
    published_serials = crl_sets.list_serials(published)
    is_later = get_utc_time(crl, "last_update") < get_utc_time(published, "last_update") <= times.now()
    if is_own and is_later and serials <= published_serials:
        return False
    lost = published_serials - serials - set(map(SerialNumber.parse, request["expired_serials"]))
    if lost:
        raise _LostRevocations(path, lost)
    return True
