# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys in some groups of an import (import_plan.py), evaluated by the rules of every archive (eligibility.py).

No usage is declared. A key is tried under the one nonsigning usage of its type, and only if it has a certificate, which
must then confirm that usage.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving import (
    examined_keys,
    import_files,
    import_owners,
    keys_to_archive,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.examined_keys import Examined
from ansible_collections.keyops.lifecycle.plugins.module_utils._archiving.import_files import Archive, ListedFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DeclaredUsageOnlyRefused,
    KeyopsError,
    KeyUnreadable,
    OptionError,
    UnknownUsageRefused,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import load_proven
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey, Receipt
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_import import FileGroup, KeyDescription
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import (
    certificate_reading,
    evidence_gathering,
    reading,
    usages,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.folder_certificates import Findings
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import Evidence

_NO_CERTIFICATE = "no certificate shows what this key is for; put its certificate into the directory, and run again"


@dataclass(frozen=True)
class ImportedKey:
    """One key in one listed file. ``problem`` is what keeps a key that is not refused from being archived."""

    line: int
    key: PrivateKey = field(repr=False)
    evidence: Evidence
    examined: Examined
    owner: str = ""
    problem: KeyopsError | None = None


def examine(
    archive: Archive, groups: Sequence[FileGroup], state_dir: str
) -> tuple[list[ImportedKey], list[ListedFile], list[str]]:
    """The keys of these groups, the files without any, and warnings."""
    files = [import_files.read_file(archive, line) for group in groups for line in group["lines"]]
    held = [(file, key) for file in files for key in file.keys]
    subjects = [evidence_gathering.Subject(key.facts, archive.locate(file.line)) for file, key in held]
    gathered = evidence_gathering.gather(subjects, state_dir, findings=_pool(files, groups, subjects))
    examined = examined_keys.refuse_in_every_file(
        [
            _judge(_make_reference(archive, file, key), evidence, receipt)
            for (file, key), evidence, receipt in zip(held, gathered.evidence, gathered.receipts)
        ]
    )
    listed: dict[str, dict[int, str]] = {}
    for file, key in held:
        listed.setdefault(key.facts.key_id, {})[file.line] = archive.rows[file.line].owner
    keys = [
        _add_owner(ImportedKey(file.line, key, evidence, verdict), listed[key.facts.key_id])
        for (file, key), evidence, verdict in zip(held, gathered.evidence, examined)
    ]
    warnings = [f"not examined for usage evidence: {text}" for text in gathered.not_looked_at]
    return keys, [file for file in files if not file.keys], warnings


def _pool(files: list[ListedFile], groups: Sequence[FileGroup], subjects: list[evidence_gathering.Subject]) -> Findings:
    """All certificates for these keys. The plan has searched their directories, so that is not repeated."""
    elsewhere = [
        certificate_reading.read_tolerantly(canonical.decode(text), source)
        for group in groups
        for source, text in group.get("evidence", ())
    ]
    inside = [facts for file in files for facts in file.certificates]
    return Findings((*inside, *elsewhere), read_folders=frozenset(os.path.dirname(each.path) for each in subjects))


def _make_reference(archive: Archive, file: ListedFile, key: PrivateKey) -> str:
    path = reading.show(archive.locate(file.line))
    return f"{path}#{key.facts.key_id[:16]}" if len(file.keys) > 1 else path


def _judge(reference: str, evidence: Evidence, receipt: Receipt | None) -> Examined:
    usage = _algorithms.find_nonsigning_usage(evidence.facts.algorithm) if evidence.own else None
    item = keys_to_archive.make_default_item(reference)
    examined = examined_keys.judge_key(item, replace(evidence, declared_usage=usage), receipt, None)
    if not evidence.own and isinstance(examined.refusal, (UnknownUsageRefused, DeclaredUsageOnlyRefused)):
        return replace(examined, refusal=type(examined.refusal)(_NO_CERTIFICATE))  # an import declares no usage
    return examined


def _add_owner(key: ImportedKey, listed: dict[int, str]) -> ImportedKey:
    """A refused key needs no owner."""
    try:
        return replace(key, owner=import_owners.choose(listed, key.evidence.own))
    except OptionError as error:
        return key if key.examined.refusal else replace(key, problem=error)


def prove(key: ImportedKey) -> ImportedKey:
    """With the problem of a damaged key, which would otherwise stop the sealing of all others."""
    if key.problem or key.examined.refusal:
        return key
    try:
        load_proven(key.key)
    except KeyUnreadable as error:
        return replace(key, problem=error)
    return key


def describe_key(key: ImportedKey) -> KeyDescription:
    """For the report: the subject and expiry of its last certificate, and whether a certificate lets it decrypt."""
    certificates = [facts for facts in key.evidence.own if facts.kind == certificate_parts.CERTIFICATE]
    described = [describe.describe_subject_and_end(facts) for facts in certificates]
    last = max(described, key=lambda row: row["not_after"] or "", default=None)
    encrypts = any(
        not usages.is_for_tls(facts.key_usage, facts.extended_key_usage)
        and (not facts.key_usage or not usages.NONSIGNING_BITS.isdisjoint(facts.key_usage))
        for facts in certificates
    )
    can_decrypt = not _algorithms.can_only_sign(key.key.facts.algorithm)
    return KeyDescription(
        subject=last["subject"] if last else None,
        not_after=last["not_after"] if last else None,
        may_decrypt=can_decrypt and (encrypts or not certificates),
    )
