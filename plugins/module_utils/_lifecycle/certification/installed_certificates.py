# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which certificates this collection installed on a host, and back up the replaced ones (docs/formats.md).

An installation note is named by its certificate's digest, so it stays valid when a rotation moves the file. It is
written before the certificate is installed. A certificate without a note was installed by another tool.

A note's modification time is set to the time of the installation on the controller's clock, because that clock also
limits ``keyops_renew_before``.
"""

from __future__ import annotations

import datetime
import os
from dataclasses import asdict, dataclass

from ..._base.errors import FormatError, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_directories, safe_files
from .certificate_files import CertificateFile

_FORMAT = "keyops-installed/1"
_FIELDS = {"asked": str, "issuer_id": str, "replaced": str}


@dataclass(frozen=True)
class InstallationNote:
    """The origin of an installed certificate.

    Attributes:
        asked: The digest of what its CSR requested.
        issuer_id: The issuer as the inventory named it, or empty.
        replaced: The path of the backup of the certificate that it replaced, or empty.
    """

    asked: str
    issuer_id: str
    replaced: str


def _build_state_path(state_dir: str, der: bytes, suffix: str) -> str:
    return os.path.join(state_dir, "certificates", f"{canonical.hash_bytes(der)}.{suffix}")


def read_note(state_dir: str, file: CertificateFile | None) -> InstallationNote | None:
    """Return how a file's first certificate was installed (CSR digest, CA, backup path); None if unrecorded.

    Raise StateError if the record is damaged.
    """
    if file is None or not file.certificates:
        return None
    path = _build_state_path(state_dir, file.certificates[0].der, "json")
    existing = safe_files.read_existing(path)
    if existing is None:
        return None
    try:
        stored = canonical.load_object(existing.content, _FORMAT, _FIELDS)
    except FormatError as error:
        raise StateError(f"{path} is damaged ({error}): remove it and run again") from error
    return InstallationNote(stored["asked"], stored["issuer_id"], stored["replaced"])


def was_installed(state_dir: str, der: bytes) -> bool:
    """Return whether this collection has installed a certificate on this host, or has replaced it there."""
    return any(os.path.lexists(_build_state_path(state_dir, der, suffix)) for suffix in ("json", "pem"))


def record_time(state_dir: str, der: bytes, time: datetime.datetime) -> None:
    """Record when a certificate is put in use, if it has a note. Call this before its file is replaced."""
    path = _build_state_path(state_dir, der, "json")
    if not os.path.lexists(path):
        return
    try:
        os.utime(path, (time.timestamp(), time.timestamp()), follow_symlinks=False)
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error


def read_time(state_dir: str, der: bytes) -> datetime.datetime | None:
    """Return when this collection last put a certificate in use; None if it has no note."""
    path = _build_state_path(state_dir, der, "json")
    try:
        timestamp = os.lstat(path).st_mtime
    except FileNotFoundError:
        return None
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error
    return datetime.datetime.fromtimestamp(timestamp, datetime.timezone.utc)


def build_note_file(state_dir: str, der: bytes, note: InstallationNote) -> safe_files.NewFile:
    """Return the path and content of a file that records a certificate's CSR digest, CA and backup path."""
    content = canonical.dumps({"format": _FORMAT, **asdict(note)})
    return safe_files.NewFile(_build_state_path(state_dir, der, "json"), content)


def build_backup_files(state_dir: str, file: CertificateFile | None) -> list[safe_files.NewFile]:
    """Return the path and content for a backup of a certificate file; [] if it has no certificates."""
    if file is None or not file.certificates:
        return []
    path = _build_state_path(state_dir, file.certificates[0].der, "pem")
    content = file.text.encode()
    # A service's copy of the leaf alone has the same backup path, and must not cut off the chain that a restore needs.
    earlier = safe_files.read_existing(path)
    if earlier and earlier.content.startswith(content):
        content = earlier.content
    return [safe_files.NewFile(path, content)]


def check_writable(state_dir: str) -> None:
    """Raise FileError unless ``store`` could write to the state directory, or create it. Nothing is changed."""
    directory = os.path.join(os.path.abspath(state_dir), "certificates")
    while not os.path.lexists(directory):
        directory = os.path.dirname(directory)
    safe_directories.check_writable(directory)


def store(files: list[safe_files.NewFile]) -> None:
    """Write certificate backups and the records of installed certificates durably."""
    if files:
        safe_files.create_private_directory(os.path.dirname(files[0].path))
        safe_files.replace_all(files)
