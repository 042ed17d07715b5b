# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divide an import into groups of files that can be evaluated without the other files.

Every file is decrypted once, on all cores. Files that share a key form one group, and a group carries the certificates
for its keys from everywhere else in the directory. Evidence is thus pooled over the whole directory, while no later
step holds more than a few groups in memory.
"""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from ..._base import messages, process_pool
from ..._base.errors import EvidenceNotReadable, KeyopsError, OptionError
from ..._base.formats import canonical, csv_tables
from ..._base.formats.names import join_first
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._pki.keys import identity
from ..._pki.usage import directory_certificates, vouched_certificates
from ..._pki.usage.key_evidence import CertificateFacts
from ..._protocol.key_import import FileGroup
from . import import_files, import_list, import_owners
from .examined_keys import describe_unexamined
from .import_files import ImportSource

#: The number of files that one process reads at a time.
_FILES_PER_CHUNK = 16
#: The maximum number of files that a message names.
_MAX_NAMED_FILES = 20
_MAX_UNLISTED_FILES = 1_000_000

#: Certificates by the secret ID of their key (``identity.secret_id``), and then by their DER encoding.
_CertificateIndex = dict[str, dict[bytes, CertificateFacts]]


@dataclass(frozen=True)
class _FileSummary:
    """The facts about one listed file that determine its group.

    Attributes:
        secret_ids: The IDs of the file's keys, which are equal for RSA keys that differ only in the exponent.
        own_certificate_digests: The digests of the file's certificates for these keys.
        other_certificates: The file's certificates for other keys.
        own_certificates: Its certificates for its own keys. They are kept only if any certificate is vouched for.
        problem: Why the file does not open.
        owner: The owner of its keys according to its own row and certificates, or an empty string.
    """

    line: int
    secret_ids: frozenset[str]
    own_certificate_digests: frozenset[str]
    other_certificates: tuple[CertificateFacts, ...]
    own_certificates: tuple[CertificateFacts, ...] = ()
    problem: KeyopsError | None = None
    owner: str = ""


@dataclass(frozen=True)
class Plan:
    """The groups, in the order of the list. ``problems`` has, by line, why a listed file does not open."""

    groups: list[FileGroup]
    problems: dict[int, KeyopsError]
    unexamined: list[Message]


def build(source: ImportSource, vouched: frozenset[str]) -> Plan:
    """Group the PKCS#12 files to import so that files with a key in common are together.

    Args:
        vouched: The result of ``vouched_certificates.parse``.

    Raises:
        OptionError, EvidenceNotReadable: A file that the list omits is PKCS#12 or unreadable, so it might have a
            certificate showing that a listed key signs. Or an owner has several spellings.
    """
    findings = _search_unlisted_files(source)
    external_certificates: _CertificateIndex = {}
    _add_certificates(external_certificates, findings.certificates)

    files: dict[int, _FileSummary] = {}
    lines_by_secret_id: dict[str, list[int]] = {}
    problems = {}
    owners = {}
    for file in _summarize_files(source):
        if file.problem:
            problems[file.line] = file.problem
        owners[file.line] = file.owner
        _add_certificates(external_certificates, file.other_certificates)
        kept = file.own_certificates if vouched else ()
        files[file.line] = _FileSummary(file.line, file.secret_ids, file.own_certificate_digests, (), kept)
        for secret_id in file.secret_ids:
            lines_by_secret_id.setdefault(secret_id, []).append(file.line)

    groups = [
        _build_file_group(members, external_certificates)
        for members in _group_by_shared_keys(dict(files), lines_by_secret_id)
    ]
    _refuse_spellings(source, groups, owners)
    if vouched:
        _add_issued_certificates(groups, files, external_certificates, vouched)
    return Plan(groups, problems, describe_unexamined(findings.not_looked_at))


def _refuse_spellings(source: ImportSource, groups: list[FileGroup], owners: dict[int, str]) -> None:
    """Raise OptionError if owners, which are given by line, differ only in case. They would count as several people."""
    spellings: dict[str, dict[str, int]] = {}
    for group in groups:
        # A row that names an owner overrides the certificates in the other copies of its key.
        named = [line for line in group["lines"] if source.rows[line].owner]
        for line in named or group["lines"]:
            spellings.setdefault(owners[line].casefold(), {}).setdefault(owners[line], line)

    conflicts = [" and ".join(map(str, lines.values())) for lines in spellings.values() if len(lines) > 1]
    if conflicts:
        message = Message(
            "import-owner-spellings",
            f"list: {source.list_path}: nothing was archived, because {len(conflicts)} owner(s) have spellings that "
            f"differ only in case, in the lines {join_first(conflicts, _MAX_NAMED_FILES)}",
            offer(
                "Give each owner one spelling; an empty cell means the certificate's address in lower case", "correct"
            ),
            place=source.list_path,
        )
        messages.refuse(message, OptionError)


def _add_issued_certificates(
    groups: list[FileGroup], files: dict[int, _FileSummary], external: _CertificateIndex, vouched: frozenset[str]
) -> None:
    """Add to the evidence of each group the certificates that its keys with vouched certificates have issued."""
    # Imported lazily: it verifies signatures, which few imports need.
    from ..._pki.usage import vouched_evidence

    found = [certificate for by_der in external.values() for certificate in by_der.values()]
    for file in files.values():
        found += file.own_certificates
    covered = [facts for facts in found if not vouched.isdisjoint(vouched_certificates.read_covering_entries(facts))]
    if not covered:
        return

    candidates = vouched_evidence.list_issued_by_others(found)
    for group in groups:
        secret_ids = {secret_id for line in group["lines"] for secret_id in files[line].secret_ids}
        issuers = [certificate for certificate in covered if certificate.secret_id in secret_ids]
        for certificate in vouched_evidence.select_issued(issuers, candidates):
            group.setdefault("evidence", []).append([certificate.source, canonical.encode_base64(certificate.der)])


def _search_unlisted_files(source: ImportSource) -> directory_certificates.Findings:
    """Return the certificates in those files of the import directory that the CSV list of files to import omits.

    Raise an error if such a file is a PKCS#12 file or is unreadable, because it might have a certificate showing that a
    listed key signs and so may not be archived.
    """
    unlisted = import_files.find_unlisted_pkcs12(source)
    if unlisted:
        lines_without_file = [str(line) for line in source.rows if line not in source.file_names]
        hint = ""
        if lines_without_file:
            hint = f". These lines of the list name no file: {join_first(lines_without_file, _MAX_NAMED_FILES)}"
        if any(csv_tables.is_unreadable(row.file) for row in source.rows.values()):
            hint += f". {import_list.explain_unreadable('The name of a listed file')}"
        raise OptionError(
            f"list: {len(unlisted)} PKCS#12 file(s) in {source.root} are not in the list, and may show that a listed "
            f"key signs: {join_first(unlisted, _MAX_NAMED_FILES)}. Add them, with an empty password if it is unknown, "
            f"or move them elsewhere{hint}"
        )

    key_directories = {source.root}
    skipped_paths = {source.list_path}
    for line in source.file_names:
        path = source.get_path(line)
        key_directories.add(os.path.dirname(path))
        skipped_paths.add(path)
        if os.path.islink(path):
            skipped_paths.add(os.path.realpath(path))

    findings = directory_certificates.search(
        [source.root], key_directories=key_directories, max_files=_MAX_UNLISTED_FILES, skipped=frozenset(skipped_paths)
    )
    if findings.unreadable:
        problems = [obstacle.text for obstacle in findings.unreadable]
        raise EvidenceNotReadable(
            "path: files that are not in the list may be certificates of listed keys, and cannot be read: "
            f"{join_first(problems, _MAX_NAMED_FILES)}. Fix them, or move them elsewhere"
        )
    return findings


def _summarize_files(source: ImportSource) -> Iterator[_FileSummary]:
    """Decrypt the PKCS#12 files to import in parallel, and yield the key IDs and certificates of each, in order."""

    def summarize_chunk(lines: list[int]) -> list[_FileSummary]:
        """Decrypt the PKCS#12 files in these lines of the CSV list, and return each one's key IDs and certificates."""
        return [_summarize_file(import_files.read_file(source, line), source.rows[line].owner) for line in lines]

    lines = list(source.rows)
    chunks = (lines[start : start + _FILES_PER_CHUNK] for start in range(0, len(lines), _FILES_PER_CHUNK))
    for summaries in process_pool.map_in_order(summarize_chunk, chunks, process_pool.count_processes()):
        yield from summaries


def _summarize_file(file: import_files.ListedFile, owner_cell: str) -> _FileSummary:
    """Return a PKCS#12 file's key identifiers, the digests of these keys' certificates, and its other certificates."""
    secret_ids = frozenset(identity.secret_id(key.facts.public_key) for key in file.keys)
    own_certificates = []
    other_certificates = []
    for certificate in file.certificates:
        if certificate.secret_id in secret_ids:
            own_certificates.append(certificate)
        else:
            other_certificates.append(certificate)
    own_digests = frozenset(canonical.hash_bytes(certificate.der) for certificate in own_certificates)
    owner = ""
    if file.keys:
        with contextlib.suppress(OptionError):  # the key's row in the report has this error
            owner = import_owners.choose_owner({file.line: owner_cell}, own_certificates)
    return _FileSummary(
        file.line, secret_ids, own_digests, tuple(other_certificates), tuple(own_certificates), file.problem, owner
    )


def _add_certificates(index: _CertificateIndex, certificates: Iterable[CertificateFacts]) -> None:
    """Add certificates to an index by key and DER encoding, keeping the first copy of each."""
    for certificate in certificates:
        certificates_of_key = index.setdefault(certificate.secret_id, {})
        certificates_of_key.setdefault(certificate.der, certificate)


def _group_by_shared_keys(
    files: dict[int, _FileSummary], lines_by_secret_id: dict[str, list[int]]
) -> Iterator[list[_FileSummary]]:
    """Yield each set of PKCS#12 files that have keys in common, directly or through other files.

    ``files`` is indexed by line number in the CSV list of files to import. ``lines_by_secret_id`` has the lines whose
    files contain each private key. Both arguments are emptied.
    """
    for first_line in list(files):
        members = []
        pending_lines = [first_line]
        while pending_lines:
            line = pending_lines.pop()
            file = files.pop(line, None)
            if file is None:
                continue
            members.append(file)
            for secret_id in file.secret_ids:
                connected_lines = lines_by_secret_id.pop(secret_id, [])
                pending_lines.extend(connected_lines)
        if members:
            yield members


def _build_file_group(members: list[_FileSummary], external_certificates: _CertificateIndex) -> FileGroup:
    """Describe PKCS#12 files that are imported together because they have keys in common.

    The result has their line numbers in the CSV list, and the certificates for their keys that only other files
    contain.
    """
    own_digests: set[str] = set()
    secret_ids: set[str] = set()
    for file in members:
        own_digests.update(file.own_certificate_digests)
        secret_ids.update(file.secret_ids)

    evidence = []
    for secret_id in sorted(secret_ids):
        for certificate in external_certificates.get(secret_id, {}).values():
            if canonical.hash_bytes(certificate.der) not in own_digests:
                evidence.append([certificate.source, canonical.encode_base64(certificate.public_der)])

    group = FileGroup(lines=sorted(file.line for file in members))
    if evidence:
        group["evidence"] = evidence
    return group
