# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Seal and verify a directory of recovered data (docs/formats.md, "Recovered data").

A sealed directory is read-only, and has one signed summary of where its data came from.

Invariants:

- The summary is written last. Without it, the directory is not sealed, and its content may be incomplete.
- The summary contains the digests of two lists in the format of sha256sum: one of every file in the directory, and one
  of every file that was read. One signature thus covers all files, and openssl and sha256sum suffice to verify it.
- Before a directory is sealed, its files get mode 0400 and its subdirectories 0700. Links and special files are
  refused.
- The list of inputs describes what was actually read: a source that has changed since then is refused.
- Memory use does not grow with the size of a file. The lists are streamed to disk.
"""

from __future__ import annotations

import hashlib
import json
import os
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any, TypedDict

from ...._base.errors import FileError, KeyopsError, SignatureInvalid
from ...._base.formats import canonical, times
from ...._base.fs import safe_files
from ...._base.fs.draft_files import NewFile, create_drafts, sync
from ...._base.fs.safe_directories import is_temporary_name
from ...._pki.keys.identity import key_id_of_certificate
from ...._pki.statements.report_statements import ChecksumList, MissingKey, RecoveredData, UsedKey
from ...._protocol.approvals import UsedKeyRow
from ...._protocol.data_recovery import FailureRow, MissingKeyRow, SourceRow
from .sealed_files import Input, hash_file, hash_inputs, walk
from .sealed_names import OUTPUTS, SOURCES, SUMMARY

#: A summary lists only the first failures, so this size is enough for hundreds of thousands of sources.
_MAX_SUMMARY_SIZE = 256 * 1024 * 1024
_MAX_REPORTED = 20


@dataclass(frozen=True)
class SummaryFacts:
    """The facts that the summary states in addition to the digests. They are public, and include no decrypted content.

    The field names are members of the statement ``RecoveredData``.

    Attributes:
        request_id, key_owner, host, reason: From the recovery request; empty if the task supplied the keys directly.
        keys: The keys that were used.
        missing: The requested keys that were not recovered.
        sources: The item counts of each source.
        failures: The first items that were not decrypted, each with its reason.
        failed: The total number of items that were not decrypted.
        requester_certificate: The DER certificate of the key that signs the summary.
    """

    request_id: str
    key_owner: str
    host: str
    reason: str
    keys: list[UsedKeyRow]
    sources: list[SourceRow]
    failures: list[FailureRow]
    failed: int
    requester_certificate: bytes = field(repr=False)
    missing: list[MissingKeyRow] = field(default_factory=list)


class ListSummary(TypedDict):
    """The JSON form of a ``ChecksumList``."""

    files: int
    sha256: str


class Summary(TypedDict):
    """The members of a ``RecoveredData`` statement that are reported, in their JSON form."""

    request_id: str
    key_owner: str
    host: str
    reason: str
    created: str
    keys: list[UsedKeyRow]
    missing: list[MissingKeyRow]
    sources: list[SourceRow]
    failures: list[FailureRow]
    failed: int
    outputs: ListSummary
    inputs: ListSummary


@dataclass(frozen=True)
class VerifiedDirectory:
    """A sealed directory whose summary has a valid signature.

    Attributes:
        signer: The DER certificate with which the signature was verified.
        digest: The digest of the signed summary.
        problems: The differences between the directory's files and the summary.
    """

    summary: Summary
    signer: bytes
    digest: str
    problems: tuple[str, ...]


def check_output_directory(directory: str, output_paths: Iterable[str]) -> None:
    """Raise FileError unless the directory for decrypted data is absent, or is private and has no unrelated files.

    It may contain ``output_paths`` and what is below them, temporary files, and its checksum lists and signed summary.
    """
    try:
        status = os.lstat(directory)
    except FileNotFoundError:
        return
    is_accessible_to_others = stat.S_IMODE(status.st_mode) & 0o077
    if not stat.S_ISDIR(status.st_mode) or is_accessible_to_others or status.st_uid != os.geteuid():
        raise FileError(f"{directory}: it must not exist yet, or be a directory that this user owns, with mode 0700")

    expected = [os.path.normpath(dest) for dest in output_paths]
    seal_files = {os.path.join(directory, name) for name in (OUTPUTS, SOURCES, SUMMARY)}
    for path, _status in walk(directory):
        is_output = any(path == dest or path.startswith(dest + "/") for dest in expected)
        if not is_output and path not in seal_files and not is_temporary_name(os.path.basename(path)):
            raise FileError(f"{path}: it does not belong to this case, but would be signed with it; move it away")


def seal(directory: str, inputs: Iterable[Input], case: SummaryFacts, signing_key: Any) -> str:
    """Make a directory of decrypted data tamper-evident, and return the digest of its signed summary file.

    Its files become read-only, and it gets checksum lists of the inputs and outputs, whose digests the summary signs.

    Args:
        inputs: The encrypted files and directories that were read.
        case: What else the summary states: the key recovery request, the keys used, the counts and the failures.

    Raises:
        FileError: The directory contains a link or special file, a file cannot be read or written, or a source has
            changed since it was read.
    """
    _set_read_only(directory)
    inputs_list = _write_checksum_list(os.path.join(directory, SOURCES), hash_inputs(inputs))
    outputs_list = _write_checksum_list(os.path.join(directory, OUTPUTS), _hash_outputs(directory))

    members = dict(vars(case))
    members["keys"] = tuple(UsedKey(**key) for key in case.keys)
    members["missing"] = tuple(MissingKey(**key) for key in case.missing)
    summary = RecoveredData(**members, created=times.format_time(times.now()), outputs=outputs_list, inputs=inputs_list)

    envelope = summary.sign(signing_key)
    safe_files.replace(NewFile(os.path.join(directory, SUMMARY), envelope, 0o400))
    return canonical.hash_bytes(envelope)


def is_sealed(directory: str) -> bool:
    """Return whether a directory of decrypted data has the signed summary file that marks it as complete.

    Nothing is verified.
    """
    return os.path.lexists(os.path.join(directory, SUMMARY))


def verify(directory: str, certificate: bytes | None) -> VerifiedDirectory:
    """Verify the signed summary file in a directory of decrypted data, and check all files against its checksums.

    Files that were changed, added or removed are listed in the result's ``problems``.

    Args:
        certificate: The DER certificate of the recovery's requester, who must have signed the summary. If it is
            None, the certificate in the summary is used, and the caller must establish that the signer is the right
            one.

    Raises:
        FileMissing: There is no summary.
        FormatError: The summary is malformed, or has an unsupported version.
        SignatureInvalid: The summary was not signed with the certificate's key.
    """
    envelope = safe_files.read_file(os.path.join(directory, SUMMARY), _MAX_SUMMARY_SIZE)
    embedded_certificate = RecoveredData.read_unverified(envelope).requester_certificate
    signer = certificate or embedded_certificate

    # The keys are compared, because the certificate may have been renewed since.
    signer_key_id = key_id_of_certificate(signer)
    embedded_key_id = key_id_of_certificate(embedded_certificate)
    if signer_key_id != embedded_key_id:
        RecoveredData.verify(envelope, embedded_certificate)
        raise SignatureInvalid(
            f"it is signed by another requester's key ({embedded_key_id[:16]}...): give its certificate"
        )

    statement = RecoveredData.verify(envelope, signer)
    summary: Summary = json.loads(statement.dump())
    problems = tuple(_find_problems(directory, summary))
    return VerifiedDirectory(summary, signer, canonical.hash_bytes(envelope), problems)


def _find_problems(directory: str, summary: Summary) -> Iterator[str]:
    """Yield a message for each file that differs from the signed checksum lists, up to ``_MAX_REPORTED`` files."""
    for name, signed_list in ((OUTPUTS, summary["outputs"]), (SOURCES, summary["inputs"])):
        try:
            if hash_file(os.path.join(directory, name)) != signed_list["sha256"]:
                yield f"{name}: it is not the list that was signed"
                return
        except KeyopsError as error:
            yield str(error)
            return

    expected_digests = _read_checksum_list(os.path.join(directory, OUTPUTS))
    reported = 0
    for path, status in walk(directory):
        name = os.path.relpath(path, directory)
        if name in (OUTPUTS, SUMMARY):
            continue
        expected_digest = expected_digests.pop(name, None)
        problem = _describe_difference(path, status, expected_digest)
        if problem and reported < _MAX_REPORTED:
            reported += 1
            yield f"{escape_file_name(name)}: {problem}"

    missing_names = sorted(expected_digests)
    for name in missing_names[: _MAX_REPORTED - reported]:
        yield f"{escape_file_name(name)}: it is missing"


def _describe_difference(path: str, status: os.stat_result, expected_digest: str | None) -> str:
    """Return a message if a file lacks the expected SHA-256 digest or the mode 0400, and otherwise "".

    ``expected_digest`` comes from the directory's signed checksum list. None means that the file was added later.
    """
    if expected_digest is None:
        return "it was added after the directory was sealed"
    if not stat.S_ISREG(status.st_mode) or hash_file(path) != expected_digest:
        return "its content changed after it was sealed"
    if stat.S_IMODE(status.st_mode) != 0o400:
        return "its mode is not 0400"
    return ""


def _set_read_only(directory: str) -> None:
    """Remove abandoned temporary files below a directory, and give its files mode 0400 and its subdirectories 0700.

    Raises:
        FileError: An entry is a link or special file, or another process is still writing a file.
    """
    # This user owns the directory, with mode 0700 (``check_output_directory``), so no other user can swap a file after
    # its check.
    for parent, subdirectories, _names in os.walk(directory):
        safe_files.remove_abandoned_files(parent)
        for name in subdirectories:
            subdirectory = os.path.join(parent, name)
            if not os.path.islink(subdirectory):
                os.chmod(subdirectory, 0o700)

    for path, status in walk(directory):
        if not stat.S_ISREG(status.st_mode):
            raise FileError(f"{path}: it is not a regular file, so it cannot be sealed; move it away")
        if is_temporary_name(os.path.basename(path)):
            raise FileError(
                f"{path}: another process is writing to it; stop that process or move the file away, and run again"
            )
        if stat.S_IMODE(status.st_mode) != 0o400:
            os.chmod(path, 0o400)


def _hash_outputs(directory: str) -> Iterator[tuple[str, str]]:
    """Yield the relative path and SHA-256 digest of each file in a directory of decrypted data.

    The checksum list that will hold these digests, and the signed summary file that covers that list, are skipped.
    """
    for path, _status in walk(directory):
        name = os.path.relpath(path, directory)
        if is_temporary_name(name):  # without O_TMPFILE, as on NFS, the temporary file of the list itself is visible
            continue
        if name not in (OUTPUTS, SUMMARY):
            yield name, hash_file(path)


def _write_checksum_list(path: str, checksums: Iterable[tuple[str, str]]) -> ChecksumList:
    """Write file names and digests atomically in the format of sha256sum, and return the list's length and digest."""
    count = 0
    list_digest = hashlib.sha256()
    with create_drafts([NewFile(path, b"", 0o400)]) as (drafts, directories):
        for name, digest in checksums:
            line = _format_checksum_line(name, digest)
            count += 1
            list_digest.update(line)
            while line:
                written_size = os.write(drafts[0].descriptor, line)
                line = line[written_size:]

        sync([drafts[0].descriptor])
        drafts[0].rename()
        sync(directories)
    return ChecksumList(count, list_digest.hexdigest())


def _format_checksum_line(name: str, digest: str) -> bytes:
    """Format one line as sha256sum does, which begins the line with a backslash if the file name needs escaping."""
    raw_name = os.fsencode(name)
    escaped_name = raw_name.replace(b"\\", b"\\\\").replace(b"\n", b"\\n").replace(b"\r", b"\\r")
    line = digest.encode() + b"  " + escaped_name + b"\n"
    if escaped_name != raw_name:
        return b"\\" + line
    return line


def _read_checksum_list(path: str) -> dict[str, str]:
    """Parse an already verified list in the format of sha256sum, and return the digests by file name."""
    digests = {}
    with open(path, "rb") as file:
        for line in file:
            entry = line.removeprefix(b"\\").rstrip(b"\n")
            digest, _separator, raw_name = entry.partition(b"  ")
            if line.startswith(b"\\"):
                raw_name = _unescape_name(raw_name)
            digests[os.fsdecode(raw_name)] = digest.decode("ascii", "replace")
    return digests


def _unescape_name(escaped_name: bytes) -> bytes:
    """Undo sha256sum's escaping of backslashes and line breaks in a file name."""
    parts = []
    for part in escaped_name.split(b"\\\\"):
        parts.append(part.replace(b"\\n", b"\n").replace(b"\\r", b"\r"))
    return b"\\".join(parts)


def escape_file_name(name: str) -> str:
    """Escape the undecodable bytes and unprintable characters of a file name, for use in messages and JSON."""
    characters = []
    for character in os.fsencode(name).decode("utf-8", "backslashreplace"):
        if character.isprintable():
            characters.append(character)
        else:
            characters.append(character.encode("unicode_escape").decode())
    return "".join(characters)
