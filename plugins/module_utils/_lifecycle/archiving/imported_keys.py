# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the keys in some file groups of an import (import_plan.py) by the rules for archiving (eligibility.py).

An import declares no usage. A key that has a certificate is evaluated under the one nonsigning usage of its type, and
the certificate must confirm that usage.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ..._base import algorithms
from ..._base.errors import DeclaredUsageOnlyRefused, KeyopsError, KeyUnreadable, OptionError, UnknownUsageRefused
from ..._base.formats import canonical
from ..._base.messages import Message
from ..._base.model import PrivateKey, Receipt
from ..._pki.discovery import describe
from ..._pki.keys import certificate_parts
from ..._pki.usage import certificate_reading, evidence_gathering, untrusted_files, usages
from ..._pki.usage.directory_certificates import Findings
from ..._pki.usage.key_evidence import CertificateFacts, Evidence
from ..._protocol.key_import import FileGroup, KeyDescription
from ..key_access.key_reader import load_with_quick_check
from . import examined_keys, import_files, import_owners, keys_to_archive
from .examined_keys import ExaminedKey
from .import_files import ImportSource, ListedFile

_NO_CERTIFICATE = "no certificate shows what this key is for; put its certificate into the directory, and run again"
_ONLY_VOUCHED_CERTIFICATES = (
    "its certificates are vouched for, so none shows what this key is for, and an import declares no usage; list the "
    "file in keyops_keys with its usage and accept_declared_usage: true, and run apply, or archive for a keystore"
)


@dataclass(frozen=True)
class ImportedKey:
    """One key in one listed file. ``problem`` is an error, other than a refusal, that prevents its archiving."""

    line: int
    key: PrivateKey = field(repr=False)
    evidence: Evidence
    examined: ExaminedKey
    owner: str = ""
    problem: KeyopsError | None = None


def examine_groups(
    source: ImportSource, groups: Sequence[FileGroup], state_dir: str, vouched: frozenset[str] = frozenset()
) -> tuple[list[ImportedKey], list[ListedFile], list[Message]]:
    """Decrypt the PKCS#12 files to import, and evaluate whether their keys may be archived.

    Args:
        groups: The files to read, grouped so that all copies of a key are together.
        state_dir: The host's directory with the receipts for keys that it has already archived.
        vouched: The result of ``vouched_certificates.parse``.

    Returns:
        The keys, the files without a readable key, and the evidence that was not examined.
    """
    files = []
    for group in groups:
        for line in group["lines"]:
            files.append(import_files.read_file(source, line))

    keys_with_files = []
    subjects = []
    owners_by_key_id: dict[str, dict[int, str]] = {}
    for file in files:
        for key in file.keys:
            keys_with_files.append((file, key))
            subjects.append(evidence_gathering.KeyToExamine(key.facts, source.get_path(file.line), vouched=vouched))
            owners_by_line = owners_by_key_id.setdefault(key.facts.key_id, {})
            owners_by_line[file.line] = source.rows[file.line].owner
    gathered = evidence_gathering.gather(subjects, state_dir, findings=_collect_certificates(files, groups, subjects))

    verdicts = []
    for (file, key), evidence, receipt in zip(keys_with_files, gathered.evidence, gathered.receipts):
        verdicts.append(_evaluate_key(_build_key_reference(source, file, key), evidence, receipt))
    verdicts = examined_keys.apply_refusals_to_copies(verdicts)

    keys = []
    for (file, key), evidence, verdict in zip(keys_with_files, gathered.evidence, verdicts):
        imported = ImportedKey(file.line, key, evidence, verdict)
        keys.append(_add_owner(imported, owners_by_key_id[key.facts.key_id]))

    files_without_keys = [file for file in files if not file.keys]
    return keys, files_without_keys, examined_keys.describe_unexamined(gathered.not_looked_at)


def _collect_certificates(
    files: list[ListedFile], groups: Sequence[FileGroup], subjects: list[evidence_gathering.KeyToExamine]
) -> Findings:
    """Collect the certificates in these PKCS#12 files, and those found earlier for their keys in other files.

    ``groups`` carries the latter. The directories of the keys (``subjects``) are marked as searched in the result,
    because that earlier search covered them.
    """
    certificates: list[CertificateFacts] = []
    for file in files:
        certificates.extend(file.certificates)
    for group in groups:
        for origin, encoded in group.get("evidence", ()):
            certificates.append(certificate_reading.read_tolerantly(canonical.decode_base64(encoded), origin))

    directories = frozenset(os.path.dirname(subject.path) for subject in subjects)
    return Findings(tuple(certificates), searched_directories=directories)


def _build_key_reference(source: ImportSource, file: ListedFile, key: PrivateKey) -> str:
    """Return the path of a key's file, followed by ``#`` and the short key ID if the file has several keys."""
    path = untrusted_files.format_path(source.get_path(file.line))
    if len(file.keys) > 1:
        return f"{path}#{key.facts.key_id[:16]}"
    return path


def _evaluate_key(key_reference: str, evidence: Evidence, receipt: Receipt | None) -> ExaminedKey:
    """Evaluate whether an imported key may be archived, from its certificates and other signs of its usage.

    If it has a certificate, it is assumed to be for key transport or key agreement, whichever its algorithm supports.
    """
    usage = None
    if evidence.own_certificates:
        usage = algorithms.find_nonsigning_usage(evidence.facts.algorithm)
    item = keys_to_archive.build_default_item(key_reference)
    examined = examined_keys.evaluate_key(item, replace(evidence, declared_usage=usage), receipt)

    if not evidence.own_certificates and isinstance(examined.refusal, (UnknownUsageRefused, DeclaredUsageOnlyRefused)):
        # The usual messages advise declaring a usage, which an import cannot do.
        refusal_class = type(examined.refusal)
        return replace(examined, refusal=refusal_class(_NO_CERTIFICATE))
    if isinstance(examined.refusal, DeclaredUsageOnlyRefused) and not evidence.facts.allows_everything:
        return replace(examined, refusal=DeclaredUsageOnlyRefused(_ONLY_VOUCHED_CERTIFICATES))
    return examined


def _add_owner(key: ImportedKey, owners_by_line: dict[int, str]) -> ImportedKey:
    """Return an imported key with its owner from the CSV list or its certificates, or with an error in ``problem``.

    A key that may not be archived needs no owner, so it gets no such error.
    """
    try:
        return replace(key, owner=import_owners.choose_owner(owners_by_line, key.evidence.own_certificates))
    except OptionError as error:
        if key.examined.refusal:
            return key
        return replace(key, problem=error)


def validate_private_key(key: ImportedKey) -> ImportedKey:
    """Validate an imported private key, and return it with an error in ``problem`` if it is damaged.

    A damaged key would otherwise stop the archiving of all other keys.
    """
    if key.problem or key.examined.refusal:
        return key
    try:
        load_with_quick_check(key.key)
    except KeyUnreadable as error:
        return replace(key, problem=error)
    return key


def describe_key(key: ImportedKey) -> KeyDescription:
    """Return the subject and expiry of the key's last-expiring certificate, and whether the key may decrypt data."""
    certificates = [facts for facts in key.evidence.own_certificates if facts.kind == certificate_parts.CERTIFICATE]
    descriptions = [describe.describe_subject_and_expiry(certificate) for certificate in certificates]
    latest = max(descriptions, key=lambda description: description["not_after"] or "", default=None)

    is_certified_for_encryption = any(_allows_data_encryption(certificate) for certificate in certificates)
    type_can_decrypt = not algorithms.can_only_sign(key.key.facts.algorithm)
    may_decrypt = type_can_decrypt and (is_certified_for_encryption or not certificates)
    if key.evidence.converted_from:  # the certificates of its original do not limit it
        may_decrypt = True
    if not latest:
        return KeyDescription(subject=None, not_after=None, may_decrypt=may_decrypt)
    return KeyDescription(subject=latest["subject"], not_after=latest["not_after"], may_decrypt=may_decrypt)


def _allows_data_encryption(certificate: CertificateFacts) -> bool:
    """Return whether a certificate is not for TLS, and has either no key usage or one that permits encryption."""
    if usages.is_for_tls(certificate.key_usage, certificate.extended_key_usage):
        return False
    return not certificate.key_usage or not usages.NONSIGNING_BITS.isdisjoint(certificate.key_usage)
