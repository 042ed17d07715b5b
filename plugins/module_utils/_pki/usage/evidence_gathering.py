# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Gather the usage evidence on this host, in one pass for all keys of a task.

The sources are: the key itself; this host's receipt; the certificates that the user names; certificates in the key's
file, in its directory (also that of a symbolic link's target), in those of the host's other keys and in directories
that the user adds; and SSH (ssh.py), including the ``.pub`` files in the key's directory and that directory's name.
For a match in a subdirectory, the pattern's directory counts as the key's own, and its other subdirectories as others.

eligibility.py evaluates the evidence. Anything that could not be examined is returned, so that the task can report it.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING

from ..._base import receipt_files
from ..._base.errors import StateError
from ..._base.fs import safe_files
from ..._base.model import KeyFacts, Receipt
from ..keys import certificate_parts, identity
from . import certificate_reading, directory_certificates, ssh, untrusted_files
from .key_evidence import CertificateFacts, Evidence, UnreadableEvidence

if TYPE_CHECKING:
    from ..keys.key_patterns import KeyPattern


@dataclass(frozen=True)
class KeyToExamine:
    """A key for which evidence is gathered.

    Attributes:
        path: The absolute path of the key file as the user wrote it; empty for a key on a token.
        named: The certificates that the user names, from ``read_named_certificates``.
        accept_declared_usage: Whether the user vouches for the declared usage of a key that was not generated here.
        matched_by: The pattern that has matched the key, from ``KeyPattern.encode``.
        vouched: The result of ``vouched_certificates.parse``; None if the task has no such option.
        installed: All certificates in the key's file ``certificate``, from which its chain is taken.
        is_new: See ``Evidence``.
    """

    facts: KeyFacts
    path: str
    declared_usage: str | None = None
    named: tuple[CertificateFacts, ...] = ()
    accept_declared_usage: bool = False
    matched_by: str | None = None
    vouched: frozenset[str] | None = None
    installed: tuple[CertificateFacts, ...] = ()
    is_new: bool = False


@dataclass(frozen=True)
class GatheredEvidence:
    """The evidence and this host's receipt for each key, in the order of the keys.

    Attributes:
        not_looked_at: A message for everything that could not be examined.
        gaps: Those of them that may hide evidence of signing, and that this user should be able to read.
    """

    evidence: tuple[Evidence, ...]
    receipts: tuple[Receipt | None, ...] = ()
    not_looked_at: tuple[str, ...] = ()
    gaps: tuple[str, ...] = ()


def read_named_certificates(paths: Sequence[str]) -> tuple[CertificateFacts, ...]:
    """Return the certificates and CSRs in the files that the user names for one key.

    Raises:
        FileError: A file cannot be read.
        FormatError: A file contains no certificate, or an invalid one.
    """
    certificates: list[CertificateFacts] = []
    for path in paths:
        content = safe_files.read_file(path, untrusted_files.MAX_SIZE, follow_links=True)
        certificates += certificate_reading.parse(content, path)
    return tuple(certificates)


def gather(
    subjects: Sequence[KeyToExamine],
    state_dir: str,
    search: Iterable[str] = (),
    ssh_paths: ssh.SshPaths | None = None,
    findings: directory_certificates.Findings | None = None,
    find_passphrases: Callable[[str], Sequence[str]] | None = None,
    other_directories: Iterable[str] = (),
) -> GatheredEvidence:
    """Collect the certificates, CSRs, SSH files and records of earlier archiving that show how each key is used.

    Args:
        subjects: The keys.
        state_dir: The directory with this host's records of archived keys.
        search: Additional directories to search recursively for certificates.
        ssh_paths: The SSH files to read; None for the defaults.
        findings: The certificates from the caller's own search, which also count.
        find_passphrases: Returns the task's passphrases for the PKCS#12 file at a path.
        other_directories: The real paths of the directories of the host's other keys.

    Raises:
        FileError: A file of ``ssh_paths.extra`` or the state directory cannot be read.
    """
    if not subjects:
        return GatheredEvidence(())
    findings = findings or directory_certificates.Findings()
    ssh_paths = ssh_paths or ssh.SshPaths()
    problems: list[str] = []

    real_paths: dict[str, str] = {}
    directories_per_key = [_list_key_directories(subject.path, subject.matched_by, real_paths) for subject in subjects]
    directories = list(dict.fromkeys(chain.from_iterable(directories_per_key)))
    unread = [directory for directory in directories if directory not in findings.searched_directories]
    search_directories = partial(
        directory_certificates.search,
        known_pkcs12_digests=findings.opened,
        find_passphrases=find_passphrases,
        public_keys={subject.facts.public_key for subject in subjects},
    )
    nearby = search_directories(search, unread, _read_exported_digests(state_dir, problems))
    # A search of its own, so that its files use up none of the first one's limits.
    subdirectories = _list_matched_subdirectories(subjects) - findings.searched_directories
    remaining = subdirectories.union(other_directories).difference(directories)
    distant = search_directories((), remaining, _read_exported_digests(state_dir, problems))

    ssh_keys = ssh.collect(ssh_paths, directories)
    ssh_directories = {directory for directory in directories if ssh.is_ssh_directory(directory, ssh_paths)}

    found = nearby.certificates + distant.certificates + findings.certificates
    by_secret = _group_by_key(found)
    cas_by_key = _group_cas_by_key(found)
    obstacles = nearby.unreadable + ssh_keys.unreadable
    problems += nearby.not_looked_at + distant.not_looked_at
    problems += ssh_keys.not_looked_at
    receipts = tuple(_read_receipt(state_dir, subject, problems) for subject in subjects)

    results = []
    for subject, receipt, key_directories in zip(subjects, receipts, directories_per_key):
        evidence = _build_evidence(subject, receipt, by_secret)
        ssh_uses = ssh_keys.paths.get(identity.secret_id(subject.facts.public_key), ())
        for directory in key_directories:
            if directory in ssh_directories:
                ssh_uses += (untrusted_files.format_path(directory),)
        not_readable = _select_unreadable(key_directories, obstacles)
        key_id = subject.facts.key_id
        named_cas = _group_cas_by_key(subject.named + subject.installed).get(key_id, ())
        cas = frozenset((*cas_by_key.get(key_id, ()), *named_cas))
        results.append(replace(evidence, ssh_uses=ssh_uses, not_readable=not_readable, ca_certificates=cas))

    results = _add_vouching_obstacles(results, found)
    if any(subject.facts.algorithm == "x25519" for subject in subjects):
        # Imported lazily: most keys are of other types.
        from . import converted_keys

        results = converted_keys.add_originals(results, ssh_keys, ssh_paths, problems)

    gaps = [obstacle.text for obstacle in obstacles + distant.unreadable]
    if os.geteuid() == 0:  # no other user can ever read the SSH files of all accounts
        gaps += ssh_keys.not_looked_at
    return GatheredEvidence(tuple(results), receipts, tuple(dict.fromkeys(problems)), tuple(dict.fromkeys(gaps)))


def list_ssh_directories(path: str, ssh_paths: ssh.SshPaths) -> list[str]:
    """Return the directories of a key file that show SSH use. The file need not exist; a token's path is empty."""
    directories = _list_key_directories(path, None, {})
    return [untrusted_files.format_path(found) for found in directories if ssh.is_ssh_directory(found, ssh_paths)]


def _add_vouching_obstacles(all_evidence: list[Evidence], found: Sequence[CertificateFacts]) -> list[Evidence]:
    """Return the evidence of each key, with whatever prevents vouching for its certificates."""
    if not any(evidence.may_need_vouching for evidence in all_evidence):
        return all_evidence
    # Imported lazily: it verifies signatures, which few tasks need.
    from . import vouched_evidence

    named = [certificate for evidence in all_evidence for certificate in evidence.named]
    return vouched_evidence.add_obstacles(all_evidence, [*found, *named])


def _read_exported_digests(state_dir: str, problems: list[str]) -> Iterator[str]:
    """Yield the SHA-256 of every file to which this host has exported a key. Add read errors to ``problems``."""
    # Imported lazily: only needed for a PKCS#12 file whose certificates stay encrypted.
    from ..._base import export_history

    yield from export_history.read_digests(state_dir, problems)


def _read_receipt(state_dir: str, subject: KeyToExamine, problems: list[str]) -> Receipt | None:
    """Return this host's record of having archived the key, or None.

    A damaged one is added to ``problems`` and ignored, so that archiving again repairs it.
    """
    try:
        return receipt_files.read_receipt(state_dir, subject.facts.key_id)
    except StateError as error:
        problems.append(str(error))
        return None


def _list_key_directories(path: str, matched_by: str | None, real_paths: dict[str, str]) -> list[str]:
    """Return a key file's directory as written and resolved, and its pattern's. ``real_paths`` is a cache."""
    if not path:
        return []

    directory = os.path.dirname(path)
    if os.path.islink(path):
        resolved = os.path.dirname(os.path.realpath(path))
    else:
        if directory not in real_paths:
            real_paths[directory] = os.path.realpath(directory)
        resolved = real_paths[directory]

    directories = [directory, resolved]
    if matched_by:
        directories.append(_parse_pattern(matched_by).directory)
    return list(dict.fromkeys(directories))


def _list_matched_subdirectories(subjects: Iterable[KeyToExamine]) -> set[str]:
    """Return all subdirectories of the patterns that have matched these keys, also those without a key."""
    encoded = {subject.matched_by for subject in subjects if subject.matched_by}
    return {path for pattern in map(_parse_pattern, encoded) for path in pattern.list_subdirectories()}


def _parse_pattern(encoded: str) -> KeyPattern:
    # Imported lazily: few tasks have a pattern.
    from ..keys import key_patterns

    return key_patterns.KeyPattern.parse(encoded)


def _group_by_key(certificates: Iterable[CertificateFacts]) -> dict[str, dict[bytes, CertificateFacts]]:
    """Group certificates by an ID of their private key, then by DER, and keep the first copy of each."""
    by_secret: dict[str, dict[bytes, CertificateFacts]] = {}
    for certificate in certificates:
        by_der = by_secret.setdefault(certificate.secret_id, {})
        by_der.setdefault(certificate.der, certificate)
    return by_secret


def _group_cas_by_key(certificates: Sequence[CertificateFacts]) -> dict[str, set[bytes]]:
    """Return, by key ID, the DER certificates of the CAs that share a file with an end entity's certificate."""
    cas_by_source: dict[str, set[bytes]] = {}
    for certificate in certificates:
        if certificate.is_authority and certificate.kind == certificate_parts.CERTIFICATE:
            cas_by_source.setdefault(certificate.source, set()).add(certificate.der)
    cas_by_key: dict[str, set[bytes]] = {}
    for certificate in certificates:
        if not certificate.is_authority and certificate.source in cas_by_source:
            cas_by_key.setdefault(certificate.key_id, set()).update(cas_by_source[certificate.source])
    return cas_by_key


def _build_evidence(
    subject: KeyToExamine, receipt: Receipt | None, by_secret: dict[str, dict[bytes, CertificateFacts]]
) -> Evidence:
    """Combine what shows a key's usage: the task's options, the host's record of archiving it, and certificates.

    ``by_secret`` has all certificates found, grouped by private key.
    """
    found = by_secret.get(identity.secret_id(subject.facts.public_key), {})
    named = {certificate.der for certificate in subject.named}
    return Evidence(
        facts=subject.facts,
        declared_usage=subject.declared_usage,
        receipt_usage=receipt.usage if receipt else None,
        named=subject.named,
        nearby=tuple(certificate for certificate in found.values() if certificate.der not in named),
        accept_declared_usage=subject.accept_declared_usage,
        vouched=subject.vouched,
        is_new=subject.is_new,
    )


def _select_unreadable(
    directories: Sequence[str], obstacles: Sequence[UnreadableEvidence]
) -> tuple[UnreadableEvidence, ...]:
    """Return those of the unreadable files (``obstacles``) that are in the given directories."""
    if not obstacles:
        return ()
    real_paths = {os.path.realpath(directory) for directory in directories}
    return tuple(obstacle for obstacle in obstacles if obstacle.directory in real_paths)
