# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The only code on a host that removes or overwrites what may be the last copy of a private key.

1. ``inspect`` finds out whether each key may have encrypted data (usage/encryption_evidence.py), and whether it is a
   CA's (_pki/usage/ca_evidence.py).
2. For a key that may have, the flow asks the controller, which confirms the archive only if the current agents can
   recover it (plugin_utils/_lifecycle/removal/removal_check.py). If the task has a vault, the controller must also find
   no other user of a key on a token (plugin_utils/_lifecycle/removal/token_removal.py).
3. ``authorize`` refuses a key that lacks that confirmation. It returns a ``Permit`` only if evidence about that very
   key ID (removal_evidence.py) gives a reason to destroy it (removal_reasons.py).
4. The functions that destroy take a ``Permit``. They leave a file that has changed since its key was identified.

tests/unit/test_removal_paths.py fails for any other code that could destroy a key.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ..._base import receipt_files
from ..._base.algorithms import SIGNING, can_only_sign
from ..._base.errors import FileError, FormatError, NotArchivedRefused
from ..._base.fs import safe_files
from ..._base.model import KeyFacts
from . import removal_reasons
from .removal_evidence import RecoverableArchive, RemovalEvidence

if TYPE_CHECKING:
    from ..._pki.tokens.key_pairs import Pair
    from ..._pki.usage.key_evidence import CertificateFacts, Evidence


@dataclass(frozen=True)
class Candidate:
    """A key that a flow wants to remove or overwrite.

    Attributes:
        key: The key reference.
        paths: The key's current and earlier paths. Certificates in these directories are evidence.
        certificates: The paths of further certificates or CSRs, which need not exist.
        embedded: The certificates in the key's own file.
        is_waived: Whether ``destroy_unarchived`` is set.
    """

    key: str
    facts: KeyFacts
    declared_usage: str | None
    paths: Sequence[str] = ()
    certificates: Sequence[str] = ()
    embedded: Sequence[CertificateFacts] = field(default=(), repr=False)
    is_waived: bool = False


@dataclass(frozen=True)
class Removal:
    """The host's assessment of removing one key.

    Attributes:
        reason: Why the key may have encrypted data; None if it has only signed.
        sealed_key: The digest of the sealed key in this host's receipt, or None.
        is_signing_key: Whether the key has a bound or declared signing usage, so that it cannot be archived.
        is_due_predecessor: Whether retention or a compromise removes it, so that ``old_keys`` waives its archive.
        is_ca: Whether its usage or one of its certificates shows that it is a CA's.
    """

    key: str
    key_id: str
    reason: str | None
    sealed_key: str | None
    is_signing_key: bool
    is_waived: bool
    is_due_predecessor: bool = False
    is_ca: bool = False

    @property
    def needs_archive(self) -> bool:
        """Whether the controller must confirm that the key is archived before it is removed."""
        return self.reason is not None and not self.is_waived

    @property
    def is_irreplaceable(self) -> bool:
        """Whether certificates or data may depend on the key, and no archive of it is checked."""
        return self.is_ca or (self.reason is not None and self.is_waived)


@dataclass(frozen=True)
class Permit:
    """The permission to destroy one key. Only ``grant`` creates one."""

    evidence: RemovalEvidence
    reason: removal_reasons.Reason

    @property
    def key_id(self) -> str:
        """The ID of the only key that it covers."""
        return self.evidence.key_id


@dataclass(frozen=True)
class Replacement:
    """A key file to overwrite; ``facts`` are those of the old key."""

    permit: Permit
    facts: KeyFacts
    old: safe_files.ExistingFile
    new: safe_files.NewFile


def inspect(candidates: Sequence[Candidate], state_dir: str) -> list[Removal]:
    """Determine for each key to be removed whether data may be encrypted to it, and whether this host archived it.

    Raises:
        FileError, StateError: The host's archive receipt cannot be read.
    """
    if not candidates:
        return []
    # Imported lazily: most runs remove nothing.
    from ..._pki.usage import encryption_evidence

    evidence, unreadable = _gather_evidence(candidates, state_dir)
    removals = []
    for index, candidate in enumerate(candidates):
        reason = unreadable.get(index)
        for item in evidence[index]:
            if not reason:
                reason = encryption_evidence.may_have_encrypted(item)

        receipt = receipt_files.read_receipt(state_dir, candidate.facts.key_id)
        usage = candidate.facts.bound_usage or candidate.declared_usage
        removals.append(
            Removal(
                key=candidate.key,
                key_id=candidate.facts.key_id,
                reason=reason,
                sealed_key=receipt.sealed_key if receipt else None,
                is_signing_key=usage in SIGNING,
                is_waived=candidate.is_waived,
                is_ca=_is_ca(candidate, evidence[index]),
            )
        )
    return removals


def _is_ca(candidate: Candidate, evidence: Sequence[Evidence]) -> bool:
    """Return whether a key's usage, or any of its certificates, is a CA's."""
    from ..._pki.usage import ca_evidence

    if ca_evidence.USAGE in (candidate.facts.bound_usage, candidate.declared_usage):
        return True
    for item in evidence:
        for found in item.own_certificates:
            if ca_evidence.is_ca_certificate(found.is_authority, found.key_usage, found.extended_key_usage):
                return True
    return False


def _gather_evidence(
    candidates: Sequence[Candidate], state_dir: str
) -> tuple[dict[int, list[Evidence]], dict[int, str]]:
    """Collect the certificates and other signs of whether each key to be removed was used for encryption.

    Return these (one entry per path of the key) and the errors about unreadable certificates, both by the key's index.
    """
    from ..._pki.usage import encryption_evidence, evidence_gathering
    from ..._pki.usage.key_evidence import Evidence

    evidence: dict[int, list[Evidence]] = {}
    unreadable: dict[int, str] = {}
    subjects: list[tuple[int, evidence_gathering.KeyToExamine]] = []
    for index, candidate in enumerate(candidates):
        evidence[index] = []
        is_decisive = encryption_evidence.depends_on_certificates(candidate.facts, candidate.declared_usage)
        # The certificates of a key whose type only signs may still show that it is a CA's.
        if not is_decisive and not can_only_sign(candidate.facts.algorithm):
            evidence[index].append(Evidence(candidate.facts, candidate.declared_usage))
            continue

        existing_paths = [path for path in candidate.certificates if os.path.lexists(path)]
        try:
            certificates = evidence_gathering.read_named_certificates(existing_paths)
        except (FileError, FormatError) as error:
            certificates = ()
            if is_decisive:
                unreadable[index] = f"its certificate or CSR cannot be read, and may allow encryption: {error}"
        certificates += tuple(candidate.embedded)
        for path in candidate.paths or [""]:
            subject = evidence_gathering.KeyToExamine(candidate.facts, path, candidate.declared_usage, certificates)
            subjects.append((index, subject))

    gathered = evidence_gathering.gather([subject for _index, subject in subjects], state_dir)
    for (index, _subject), item in zip(subjects, gathered.evidence):
        evidence[index].append(item)
    return evidence, unreadable


def authorize(removal: Removal, evidence: Sequence[RemovalEvidence]) -> Permit | None:
    """Return the permission to remove or overwrite a key, or None if there is no reason to destroy it.

    The archive that the controller confirms must be the one that this host's receipt names: neither is enough alone.

    Raises:
        NotArchivedRefused: Data may be encrypted to the key, and its archive is not confirmed.
    """
    accepted = []
    is_confirmed = False
    for item in evidence:
        if not isinstance(item, RecoverableArchive):
            accepted.append(item)
        elif item.key_id == removal.key_id and item.sealed_key == removal.sealed_key:
            accepted.append(item)
            is_confirmed = True

    if removal.needs_archive and not is_confirmed:
        raise NotArchivedRefused(
            f"{removal.key}: the key {removal.key_id[:16]}... may have encrypted data ({removal.reason}), and its "
            "archive is not confirmed, so it is neither removed nor replaced. Archive it with key_archive, or give "
            "destroy_unarchived: true to destroy it permanently"
        )
    return grant(removal.key_id, accepted, is_ca=removal.is_ca, only_signs=removal.reason is None)


def grant(
    key_id: str, evidence: Iterable[RemovalEvidence], *, is_ca: bool = True, only_signs: bool = False
) -> Permit | None:
    """Return the permission to destroy a key, or None if no evidence about that key gives a reason to.

    No archive is checked, so a key that may be the last copy of one that was in use goes through ``authorize``. By
    default the key may be a CA's, and may have encrypted data.
    """
    for item in evidence:
        reason = removal_reasons.find_reason(item, is_ca=is_ca, only_signs=only_signs)
        if reason and item.key_id == key_id:
            return Permit(item, reason)
    return None


def remove_file(permit: Permit, facts: KeyFacts, path: str, observed: safe_files.ExistingFile) -> None:
    """Delete a key file, unless it has changed since it was ``observed`` to have the key with these facts."""
    _require_same_key(permit, facts.key_id)
    safe_files.remove(path, observed)


def replace_files(replacements: Sequence[Replacement]) -> None:
    """Overwrite key files that are unchanged since they were read."""
    for item in replacements:
        _require_same_key(item.permit, item.facts.key_id)
    safe_files.replace_all([item.new for item in replacements], [item.old for item in replacements])


def remove_identities(permits: Mapping[str, Permit], old: safe_files.ExistingFile) -> None:
    """Remove identities, by key ID, from an unchanged age identity file; and the file if only comments remain."""
    # Imported lazily: most hosts have no age identities.
    from ..._pki.keys.containers import age

    for key_id, permit in permits.items():
        _require_same_key(permit, key_id)
    content = age.remove_identities(old.content, permits)
    if any(line.key or line.problem for line in age.read_lines(content)):
        protection = safe_files.choose_replacement_protection(old, None, None, None)
        safe_files.replace_all([safe_files.NewFile(old.path, content, **protection, needs_attributes=True)], [old])
    else:
        safe_files.remove(old.path, old)


def destroy_on_token(permit: Permit, pair: Pair, label: str | None = None) -> None:
    """Destroy a key pair on a token that ``permit`` authorizes destroying; ``label`` marks it as removed meanwhile."""
    # Imported lazily: keys in files need no token code.
    from ..._pki.tokens import key_pairs

    _require_same_key(permit, pair.private.key_id or "")
    key_pairs.destroy(pair, label)


def _require_same_key(permit: Permit, key_id: str) -> None:
    """Raise AssertionError unless ``permit`` authorizes destroying this key."""
    if permit.key_id != key_id:
        raise AssertionError("a permit covers only the key that it was issued for")
