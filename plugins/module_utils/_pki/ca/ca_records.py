# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The records of a CA: one file for each issued certificate and each revocation (docs/formats.md).

Every writer holds the directory's lock. A revocation is never removed, and the CRL is derived from these files, so the
next run completes one that was killed between writing the two. All content is public.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import asdict, dataclass

from ..._base.errors import FileError, FormatError, StateError, record_missing_library
from ..._base.formats import canonical, times, x509_loading
from ..._base.formats.serial_numbers import SerialNumber
from ..._base.fs import draft_files, file_locks, file_owners, safe_directories, safe_files
from ..._base.messages import Message
from ..keys import identity, pem

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    record_missing_library(error)

KEY_COMPROMISE = "keyCompromise"
_HOLD = "certificateHold"
#: The only reasons that a record of the format ``keyops-revoked/1`` can have.
_FIRST_REASONS = (KEY_COMPROMISE, "cessationOfOperation")
#: The reasons of RFC 5280 section 5.3.1 that revoke, and "" for an entry without one.
REASONS = (
    *_FIRST_REASONS,
    _HOLD,
    "",
    "unspecified",
    "cACompromise",
    "affiliationChanged",
    "superseded",
    "privilegeWithdrawn",
    "aACompromise",
)
CRL_PEM = "crl.pem"
CRL_DER = "crl.der"
#: The directory with a subdirectory for each subject of the key, and the file there that has its chain.
NAMES = "names"
CA_CHAIN = "ca.pem"
_COMPARED_NOTES = "compared-notes"
_FIRST_FORMAT = "keyops-revoked/1"
_FORMAT = "keyops-revoked/2"
_ISSUED_NAME = re.compile(r"(?P<key_id>[0-9a-f]+)-(?P<serial>-?[0-9a-f]+)\.pem")
_FIELDS = {"serial": str, "key_id": str, "reason": str, "revoked_at": str}
#: In seconds. It is long because all hosts of a play may use one CA at once.
_LOCK_TIMEOUT = 300.0
#: The number of certificates that are written at once, each with an open descriptor.
_BATCH_SIZE = 256


@dataclass(frozen=True)
class Revocation:
    """One revoked certificate. An imported one may have no ``key_id`` or ``reason``."""

    serial: SerialNumber
    key_id: str
    reason: str
    revoked_at: str

    def merge(self, other: Revocation) -> Revocation:
        """Combine two revocations of one certificate.

        The earlier date applies, and so does its reason, except that ``keyCompromise`` replaces any other reason, and
        any reason replaces a hold.
        """
        first, second = sorted((self, other), key=lambda revocation: revocation.revoked_at)
        reason = first.reason
        if second.reason == KEY_COMPROMISE or first.reason == _HOLD:
            reason = second.reason
        return Revocation(self.serial, self.key_id or other.key_id, reason, first.revoked_at)


class Records:
    """The directory with the records of one CA key."""

    def __init__(self, directory: str | None, certificate_path: str, key_id: str) -> None:
        """Locate a CA's issuance and revocation records under ``directory``, or by default next to its certificate.

        The path includes the key ID, so that several CAs can share the directory.
        """
        default = os.path.join(os.path.realpath(os.path.dirname(certificate_path)), "ca-records")
        self.path = os.path.join(os.path.abspath(directory or default), key_id[:16])

    @contextlib.contextmanager
    def locked(self) -> Iterator[None]:
        """Create the CA's record directory if necessary and hold its lock, or raise FileError."""
        for name in ("issued", "revoked"):
            safe_directories.create_with_parents(os.path.join(self.path, name), 0o755)
        with file_locks.hold(self.path, ["ca"], _LOCK_TIMEOUT, _build_lock_error):
            yield

    def locate_under_name(self, name_id: str, file_name: str) -> str:
        """Return the path of a file that belongs to one of the key's subjects."""
        return os.path.join(self.path, NAMES, name_id, file_name)

    def check_writable(self) -> None:
        """Raise FileError if this process cannot write or create the CA's record directory."""
        path = self.path
        while not os.path.lexists(path):
            path = os.path.dirname(path)
        safe_directories.check_writable(path)
        if os.path.lexists(self.path) and os.stat(self.path).st_uid not in (0, os.geteuid()):
            raise FileError(f"{self.path}: the directory belongs to another user")

    def exists(self) -> bool:
        """Return whether the directory exists, or raise FileError if this process cannot tell."""
        try:
            os.stat(self.path)
        except (FileNotFoundError, NotADirectoryError):
            return False
        except OSError as error:
            raise safe_directories.explain_error(error, self.path) from error
        return True

    def is_in_use(self) -> bool:
        """Return whether the CA has a CRL, or has recorded a certificate or a revocation."""
        if os.path.lexists(os.path.join(self.path, CRL_PEM)):
            return True
        return self._has_file("issued", ".pem") or self._has_file("revoked", ".json")

    @contextlib.contextmanager
    def open_file(self, name: str) -> Iterator[int | None]:
        """Yield a descriptor to read a part of a file in the directory, or None if it is missing. Raise FileError."""
        path = os.path.join(self.path, name)
        if not os.path.lexists(path):
            yield None
            return
        try:
            with safe_directories.open_directory(self.path) as directory:
                file = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=directory)
            try:
                yield file
            finally:
                os.close(file)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error

    def add_issued(self, certificates: Iterable[x509.Certificate]) -> None:
        """Durably record issued certificates.

        Unlike ``safe_files.write_new``, this does not list the directory, which grows with each certificate.
        """
        issued_path = os.path.join(self.path, "issued")
        files = []
        for certificate in certificates:
            key_id = identity.key_id_of_public_key(certificate.public_key())
            name = f"{key_id}-{SerialNumber(certificate.serial_number)}.pem"
            content = certificate.public_bytes(serialization.Encoding.PEM)
            files.append(safe_files.NewFile(os.path.join(issued_path, name), content, 0o644))
        for start in range(0, len(files), _BATCH_SIZE):
            with safe_directories.open_directory(issued_path, for_writing=True) as directory:
                _create_files(directory, files[start : start + _BATCH_SIZE])

    def remove_abandoned_files(self) -> None:
        """Remove the temporary files that a killed ``add_issued`` left on a file system without ``O_TMPFILE``."""
        safe_files.remove_abandoned_files(os.path.join(self.path, "issued"))

    def list_issued(self) -> list[tuple[str, SerialNumber]]:
        """Return the key ID and serial number of each recorded certificate. A file with another name is not one."""
        issued = []
        for name in self._list_files("issued", ".pem"):
            if parts := _ISSUED_NAME.fullmatch(name):
                issued.append((parts["key_id"], SerialNumber(parts["serial"], 16)))
        return issued

    def iterate_issued(self, key_ids: Collection[str] | None = None) -> Iterator[x509.Certificate]:
        """Yield the recorded certificates of all keys or of these. Raise StateError if one is damaged."""
        for name in self._list_files("issued", ".pem"):
            if key_ids is not None and name.partition("-")[0] not in key_ids:
                continue
            path = os.path.join(self.path, "issued", name)
            try:
                der = pem.read_contents(safe_files.read_file(path), pem.CERTIFICATE)[0]
                certificate = x509_loading.load_certificate(der)
            except FormatError as error:
                raise StateError(f"{path} is damaged ({error}): restore it from a backup") from error
            yield certificate

    def add_revocations(self, revocations: Iterable[Revocation]) -> None:
        """Durably record revocations. Each replaces any earlier revocation of the same certificate."""
        files = []
        for revocation in revocations:
            path = os.path.join(self.path, "revoked", f"{revocation.serial}.json")
            content = canonical.dumps({"format": _FORMAT, **asdict(revocation), "serial": str(revocation.serial)})
            files.append(safe_files.NewFile(path, content, 0o644))
        safe_files.replace_all(files)

    def has_revocation(self, serial: SerialNumber) -> bool:
        """Return whether this process can see a revocation of this serial number."""
        return os.path.lexists(os.path.join(self.path, "revoked", f"{serial}.json"))

    def read_revocations(self) -> dict[SerialNumber, Revocation]:
        """Return the recorded revocations by serial number. Raise StateError if one is damaged."""
        revocations = {}
        for name in self._list_files("revoked", ".json"):
            revocation = _read_revocation(os.path.join(self.path, "revoked", name))
            revocations[revocation.serial] = revocation
        return revocations

    def read_revoked_keys(self) -> dict[str, str]:
        """Return the key ID of each revoked certificate by serial number. Raise StateError if a record is damaged."""
        return {str(serial): revocation.key_id for serial, revocation in self.read_revocations().items()}

    def _has_file(self, subdirectory: str, suffix: str) -> bool:
        """Return whether a subdirectory has a file with this suffix, without listing all of it."""
        path = os.path.join(self.path, subdirectory)
        try:
            with os.scandir(path) as entries:
                return any(entry.name.endswith(suffix) for entry in entries)
        except FileNotFoundError:
            return False
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error

    def has_new_notes(self, digest: str) -> bool:
        """Return whether the vault's notes with this digest have yet to be compared with writable records."""
        if not digest:
            return False
        try:
            self.check_writable()
        except FileError:  # the CRL is another user's or another tool's, and this process could not correct it
            return False
        compared = safe_files.read_existing(os.path.join(self.path, _COMPARED_NOTES))
        return compared is None or compared.content != digest.encode()

    def mark_notes_compared(self, digest: str) -> None:
        """Record that no revocation in the vault's notes with this digest is missing. A restored backup resets it."""
        safe_files.replace(safe_files.NewFile(os.path.join(self.path, _COMPARED_NOTES), digest.encode(), 0o644))

    def list_noted(self) -> list[str]:
        """Return the paths of the certificates for whose missing revocation a CRL was withheld."""
        return [os.path.join(self.path, "noted", name) for name in self._list_files("noted", ".pem")]

    def _list_files(self, subdirectory: str, suffix: str) -> list[str]:
        """Return the sorted names of the files with this suffix in a subdirectory, which may be missing."""
        path = os.path.join(self.path, subdirectory)
        try:
            return sorted(name for name in os.listdir(path) if name.endswith(suffix))
        except FileNotFoundError:
            return []
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def describe_new_records(path: str, check_mode: bool) -> Message:
    """Return the advice for a CA that has recorded nothing in this directory before."""
    action = "would be created" if check_mode else "were created"
    return Message("new-ca-records", f"New records of a CA {action} in {path}", place=path)


def _create_files(directory: int, files: Iterable[safe_files.NewFile]) -> None:
    """Create files in an open directory, atomically and durably, or raise FileError."""
    with contextlib.ExitStack() as stack:
        drafts = []
        for file in files:
            try:
                draft = draft_files.Draft(file, directory, file_owners.find_owner_ids(None, None))
            except OSError as error:
                raise safe_directories.explain_error(error, file.path) from error
            stack.callback(draft.close)
            drafts.append(draft)
        draft_files.sync([draft.descriptor for draft in drafts])
        for draft in drafts:
            draft.link()
        draft_files.sync([directory])


def _build_lock_error(_subject: str, holder: str) -> FileError:
    """Return the error for a CA's record directory whose lock another process (``holder``) has not released in time."""
    return FileError(f"the CA's records are locked by {holder}; run again later")


def _read_revocation(path: str) -> Revocation:
    """Read one revocation file, or raise StateError if it is damaged."""
    try:
        content = safe_files.read_file(path)
        is_first_format = _FIRST_FORMAT.encode() in content
        value = canonical.load_object(content, _FIRST_FORMAT if is_first_format else _FORMAT, _FIELDS)
        reasons = _FIRST_REASONS if is_first_format else REASONS
        times.parse(value["revoked_at"])
        serial = SerialNumber(value["serial"], 16)
        if value["reason"] not in reasons or serial <= 0:
            raise FormatError("its reason or serial number is invalid")
    except (FormatError, ValueError) as error:
        raise StateError(f"{path} is damaged ({error}): restore it from a backup") from error
    return Revocation(serial, value["key_id"], value["reason"], value["revoked_at"])
