# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Gathers everything that this host shows of what keys have been used for: one pass for all keys of a task.

Looked at: the facts of the key itself, this host's receipt, the certificates that the user names, certificates in the
key's own file and folder (the folder of the path, and of the file behind it where the path is a link) and in folders
that the user adds, and SSH (see ssh.py), with the ``.pub`` files in the key's own folder and that folder's own name.

Nothing here decides; eligibility.judge() does. What could not be looked at is handed on, so that the flow can say it.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from ansible_collections.keyops.lifecycle.plugins.module_utils import _receipts
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import identity
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    certificate_reading,
    folder_certificates,
    reading,
    ssh,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import (
    CertificateFacts,
    Evidence,
    Obstacle,
)


@dataclass(frozen=True)
class Subject:
    """One key in question.

    Attributes:
        facts: its public facts.
        path: absolute path of its file, as the user wrote it; empty for a key on a token.
        declared_usage: what the user says, or None.
        named: what read_named() gave for the certificates that the user names.
        accept_declared_usage: the user vouches for the declared usage of a key that was not made here.
    """

    facts: KeyFacts
    path: str
    declared_usage: str | None = None
    named: tuple[CertificateFacts, ...] = ()
    accept_declared_usage: bool = False


@dataclass(frozen=True)
class Gathered:
    """What is known, in the order of the subjects.

    Attributes:
        evidence: per subject.
        receipts: this host's receipt per subject, or None.
        not_looked_at: one sentence for everything that could not be looked at.
    """

    evidence: tuple[Evidence, ...]
    receipts: tuple[Receipt | None, ...] = ()
    not_looked_at: tuple[str, ...] = ()


def read_named(paths: Sequence[str]) -> tuple[CertificateFacts, ...]:
    """The certificates and requests in the files that the user names for one key.

    Raises:
        FileError: one cannot be read.
        FormatError: one holds no certificate, or a broken one.
    """
    certificates: list[CertificateFacts] = []
    for path in paths:
        content = safe_files.read_file(path, reading.MAX_SIZE, follow_links=True)
        certificates += certificate_reading.parse(content, path)
    return tuple(certificates)


def gather(
    subjects: Sequence[Subject],
    state_dir: str,
    search: Iterable[str] = (),
    places: ssh.SshPlaces | None = None,
    findings: folder_certificates.Findings | None = None,
) -> Gathered:
    """All evidence about the keys.

    Args:
        subjects: the keys.
        state_dir: where this host's receipts are.
        search: further folders to look for certificates in, and in all below them.
        places: where SSH's files are; None for this host's usual ones.
        findings: what a search of the flow's own has found already; it counts as evidence too.

    Raises:
        FileError: when a file of ``places.extra`` or the state folder cannot be read.
    """
    if not subjects:
        return Gathered(())
    findings = findings or folder_certificates.Findings()
    places = places or ssh.SshPlaces()
    problems: list[str] = []

    real_paths: dict[str, str] = {}
    directories_per_key = [_list_folders(subject, real_paths) for subject in subjects]
    directories = list(dict.fromkeys(chain.from_iterable(directories_per_key)))
    unread = [directory for directory in directories if directory not in findings.read_folders]
    exported = _read_exported(state_dir, problems)
    nearby = folder_certificates.search(search, own=unread, exported=exported, opened=findings.opened)

    ssh_keys = ssh.collect(places, directories)
    ssh_directories = {directory for directory in directories if ssh.is_own_folder(directory, places)}

    by_secret = _sort_by_key(nearby.certificates + findings.certificates)
    obstacles = nearby.obstacles + ssh_keys.obstacles
    problems += nearby.not_looked_at
    problems += ssh_keys.not_looked_at
    receipts = tuple(_read_receipt(state_dir, subject, problems) for subject in subjects)

    results = []
    for subject, receipt, key_directories in zip(subjects, receipts, directories_per_key):
        evidence = _make_evidence(subject, receipt, by_secret)
        ssh_uses = ssh_keys.places.get(identity.secret_id(subject.facts.public_key), ())
        for directory in key_directories:
            if directory in ssh_directories:
                ssh_uses += (reading.show(directory),)
        not_readable = _explain_not_readable(key_directories, obstacles)
        results.append(replace(evidence, ssh_uses=ssh_uses, not_readable=not_readable))
    return Gathered(tuple(results), receipts, tuple(dict.fromkeys(problems)))


def _read_exported(state_dir: str, problems: list[str]) -> Iterator[str]:
    """SHA-256 of every file that this host is known to have exported."""
    # Not at the top: asked for only where certificates in a PKCS#12 file stay closed.
    from ansible_collections.keyops.lifecycle.plugins.module_utils import _exports

    yield from _exports.read_digests(state_dir, problems)


def _read_receipt(state_dir: str, subject: Subject, problems: list[str]) -> Receipt | None:
    """The receipt; a broken one is reported and counts as none, so that archiving the key again mends it."""
    try:
        return _receipts.read_receipt(state_dir, subject.facts.key_id)
    except StateError as error:
        problems.append(str(error))
        return None


def _list_folders(subject: Subject, real_paths: dict[str, str]) -> list[str]:
    """The folder of the key's path and that of the file behind it; none for a key on a token.

    Args:
        subject: the key.
        real: real paths of folders that are known already.
    """
    if not subject.path:
        return []

    directory = os.path.dirname(subject.path)
    if os.path.islink(subject.path):
        resolved = os.path.dirname(os.path.realpath(subject.path))
    else:
        if directory not in real_paths:
            real_paths[directory] = os.path.realpath(directory)
        resolved = real_paths[directory]

    if resolved == directory:
        return [directory]
    return [directory, resolved]


def _sort_by_key(certificates: Iterable[CertificateFacts]) -> dict[str, dict[bytes, CertificateFacts]]:
    """By the ID of their secret, each certificate once however many copies of it lie around."""
    by_secret: dict[str, dict[bytes, CertificateFacts]] = {}
    for certificate in certificates:
        by_der = by_secret.setdefault(certificate.secret_id, {})
        by_der.setdefault(certificate.der, certificate)
    return by_secret


def _make_evidence(
    subject: Subject, receipt: Receipt | None, by_secret: dict[str, dict[bytes, CertificateFacts]]
) -> Evidence:
    found = by_secret.get(identity.secret_id(subject.facts.public_key), {})
    named = {certificate.der for certificate in subject.named}
    return Evidence(
        facts=subject.facts,
        declared_usage=subject.declared_usage,
        receipt_usage=receipt.usage if receipt else None,
        named=subject.named,
        nearby=tuple(certificate for certificate in found.values() if certificate.der not in named),
        accept_declared_usage=subject.accept_declared_usage,
    )


def _explain_not_readable(directories: Sequence[str], obstacles: Sequence[Obstacle]) -> tuple[Obstacle, ...]:
    if not obstacles:
        return ()
    real_paths = {os.path.realpath(directory) for directory in directories}
    return tuple(obstacle for obstacle in obstacles if obstacle.folder in real_paths)
