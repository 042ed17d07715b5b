# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divides an import into groups of files that can be evaluated without the other files.

Every file is decrypted once, on all cores. Files that share a key form one group, and a group carries the certificates
for its keys from everywhere else in the directory. So evidence is pooled over the whole archive, while no later step
holds more than some groups in memory.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving import import_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.import_files import Archive
from ansible_collections.keyops.lifecycle.plugins.module_utils._data import process_pool
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import EvidenceNotReadable, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_import import FileGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import folder_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

#: Files that one process reads at a time, and files that a message names.
_AT_ONCE, _NAMED = 16, 20
_MOST_OTHER_FILES = 1_000_000


@dataclass(frozen=True)
class _Surveyed:
    """One file: the secret IDs of its keys, digests of their certificates, and its certificates for other keys."""

    line: int
    secret_ids: frozenset[str]
    own: frozenset[str]
    others: tuple[CertificateFacts, ...]


def make_groups(archive: Archive) -> tuple[list[FileGroup], list[str]]:
    """The groups in the order of the list, and warnings.

    Raises:
        OptionError, EvidenceNotReadable: a file that is not in the list may hide a certificate.
    """
    findings = _search_other_files(archive)
    elsewhere: dict[str, dict[bytes, CertificateFacts]] = {}
    _add_certificates(elsewhere, findings.certificates)
    lines_of: dict[str, list[int]] = {}
    files: dict[int, _Surveyed] = {}
    for file in _survey(archive):
        _add_certificates(elsewhere, file.others)
        files[file.line] = _Surveyed(file.line, file.secret_ids, file.own, ())
        for secret_id in file.secret_ids:
            lines_of.setdefault(secret_id, []).append(file.line)
    groups = [_describe(members, elsewhere) for members in _connect(files, lines_of)]
    return groups, [f"not examined for usage evidence: {text}" for text in findings.not_looked_at]


def _search_other_files(archive: Archive) -> folder_certificates.Findings:
    if unlisted := import_files.find_unlisted_pkcs12(archive):
        missing = [str(line) for line in archive.rows if line not in archive.names]
        hint = f". These lines of the list name no file: {_list_some(missing)}" if missing else ""
        raise OptionError(
            f"list: {len(unlisted)} PKCS#12 file(s) in {archive.root} are not in the list, and may show that a listed "
            f"key signs: {_list_some(unlisted)}. Add them, with an empty password if it is unknown, or move them "
            f"elsewhere{hint}"
        )
    listed = [archive.locate(line) for line in archive.names]
    findings = folder_certificates.search(
        [archive.root],
        own={archive.root, *map(os.path.dirname, listed)},
        max_files=_MOST_OTHER_FILES,
        skipped=frozenset([archive.list_path, *listed, *map(os.path.realpath, filter(os.path.islink, listed))]),
    )
    if findings.obstacles:
        raise EvidenceNotReadable(
            "path: files that are not in the list may be certificates of listed keys, and cannot be read: "
            f"{_list_some([obstacle.text for obstacle in findings.obstacles])}. Fix them, or move them elsewhere"
        )
    return findings


def _survey(archive: Archive) -> Iterator[_Surveyed]:
    def survey(lines: list[int]) -> list[_Surveyed]:
        return [_survey_file(import_files.read_file(archive, line)) for line in lines]

    lines = list(archive.rows)
    tasks = (lines[start : start + _AT_ONCE] for start in range(0, len(lines), _AT_ONCE))
    for files in process_pool.work_in_order(survey, tasks, process_pool.count_processes()):
        yield from files


def _survey_file(file: import_files.ListedFile) -> _Surveyed:
    secret_ids = frozenset(identity.secret_id(key.facts.public_key) for key in file.keys)
    own = frozenset(canonical.hash_bytes(facts.der) for facts in file.certificates if facts.secret_id in secret_ids)
    others = tuple(facts for facts in file.certificates if facts.secret_id not in secret_ids)
    return _Surveyed(file.line, secret_ids, own, others)


def _add_certificates(known: dict[str, dict[bytes, CertificateFacts]], new: Iterable[CertificateFacts]) -> None:
    for facts in new:
        known.setdefault(facts.secret_id, {}).setdefault(facts.der, facts)


def _connect(files: dict[int, _Surveyed], lines_of: dict[str, list[int]]) -> Iterator[list[_Surveyed]]:
    """The files that share keys, directly or through other files. Both arguments are consumed."""
    for first in list(files):
        members = []
        waiting = [first]
        while waiting:
            if file := files.pop(waiting.pop(), None):
                members.append(file)
                waiting += [line for secret_id in file.secret_ids for line in lines_of.pop(secret_id, ())]
        if members:
            yield members


def _describe(members: list[_Surveyed], elsewhere: dict[str, dict[bytes, CertificateFacts]]) -> FileGroup:
    own = {digest for file in members for digest in file.own}
    evidence = [
        [facts.source, canonical.encode(facts.public_der)]
        for secret_id in sorted({secret_id for file in members for secret_id in file.secret_ids})
        for facts in elsewhere.get(secret_id, {}).values()
        if canonical.hash_bytes(facts.der) not in own
    ]
    group = FileGroup(lines=sorted(file.line for file in members))
    if evidence:
        group["evidence"] = evidence
    return group


def _list_some(texts: list[str]) -> str:
    more = f" and {len(texts) - _NAMED} more" if texts[_NAMED:] else ""
    return ", ".join(texts[:_NAMED]) + more
