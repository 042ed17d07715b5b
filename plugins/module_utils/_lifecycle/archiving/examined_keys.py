# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the keys that a task is to archive, gather their usage evidence on this host, and evaluate it."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace

from ..._base import messages, receipt_files
from ..._base.errors import (
    ArchiveRefusal,
    DeclaredUsageOnlyRefused,
    EvidenceNotReadable,
    KeyopsError,
    NotWrappable,
    OptionError,
    UnknownUsageRefused,
    UsageConflictRefused,
)
from ..._base.formats.names import join_first
from ..._base.host_task import HostTask
from ..._base.locations.location import KeyLocation
from ..._base.messages import Message
from ..._base.model import KeyFacts, Receipt
from ..._base.remedies import offer
from ..._pki.keys import reference
from ..._pki.usage import evidence_gathering as evidences
from ..._pki.usage import vouched_certificates
from ..._pki.usage.directory_certificates import Findings
from ..._pki.usage.eligibility import check_archivable, check_declared_usage, check_new_key
from ..._pki.usage.key_evidence import Evidence
from ..._pki.usage.ssh import SshPaths
from ..._protocol.key_archive import KeyItem, Options, PresealedFacts
from ..certification import certificate_files
from ..key_access import key_bundles
from . import keys_to_archive
from .keystore_passphrases import KeystorePassphrases
from .store import OpenStores

#: Refusals for a lack of evidence, as opposed to evidence against the key.
_LACK_OF_EVIDENCE = (UnknownUsageRefused, DeclaredUsageOnlyRefused)
_MAX_NAMED_GAPS = 5


@dataclass(frozen=True)
class ExaminedKey:
    """One item of ``keys``, and whether its key may be archived.

    Attributes:
        evidence: None if the key is lost, or if an earlier task would have generated it (check mode).
        usage: Set if the key may be archived.
        refusal: Set if the key may not be archived.
        wrap_error: Why the store does not wrap the key again. The key has a receipt, so only the controller knows
            whether that is needed.
        lost: Whether the key is missing although an archived key is expected at its location.
        presealed: The sealed form from before the key's import. With it, a key needs no receipt for ``wrap_error``.
        needs_import: Whether its store releases no key at all.
        is_home: Whether the key is in a keystore, and is expected to stay there.
    """

    item: KeyItem = field(repr=False)
    evidence: Evidence | None = None
    receipt: Receipt | None = None
    usage: str | None = None
    refusal: KeyopsError | None = None
    wrap_error: KeyopsError | None = None
    lost: bool = False
    presealed: PresealedFacts | None = None
    needs_import: bool = False
    is_home: bool = False


def examine_keys(
    task: HostTask[Options],
    stores: OpenStores,
    expected: Iterable[str] = (),
    opened_before: Iterable[str] = (),
    generated_ids: Collection[str] = (),
) -> tuple[list[ExaminedKey], list[Message]]:
    """Evaluate whether each key may be archived, and return the results and the evidence that was not examined.

    An unreadable key file raises an error.

    Args:
        expected: The paths or URIs of archived keys, which are reported as lost if missing.
        opened_before: The digests of the PKCS#12 files whose certificates an earlier step has evaluated.
        generated_ids: The IDs of the keys that an earlier step of this run has generated.
    """
    items = task.params["keys"]
    expected_locations = set(expected)
    optional_locations = expected_locations
    if task.presumes_keys:
        optional_locations = {item["key"] for item in items}
    all_facts = keys_to_archive.read_public_facts(items, optional_locations, stores)
    existing = [(item, facts) for item, facts in zip(items, all_facts) if facts]
    keys_to_archive.check_duplicates(existing)
    examined_existing, unexamined = examine_existing_keys(task, stores, existing, opened_before, generated_ids)

    remaining = iter(examined_existing)
    examined = []
    for item, facts in zip(items, all_facts):
        examined.append(next(remaining) if facts else _evaluate_missing_key(item, item["key"] in expected_locations))
    return examined, unexamined


def examine_existing_keys(
    task: HostTask[Options],
    stores: OpenStores,
    existing: list[tuple[KeyItem, KeyFacts]],
    opened_before: Iterable[str] = (),
    generated_ids: Collection[str] = (),
) -> tuple[list[ExaminedKey], list[Message]]:
    """Evaluate keys whose public facts were read, as ``examine_keys`` does."""
    vouched = vouched_certificates.parse(task.params["vouched_certificates"])
    subjects = [_build_evidence_subject(item, facts, vouched, generated_ids) for item, facts in existing]
    in_stores = stores.collect_certificates()
    # Each call has only some of the keys, and these files may belong to the others.
    findings = Findings(in_stores.certificates, opened=in_stores.opened.union(opened_before))
    gathered = _gather_evidence(task.params, subjects, findings)

    examined = []
    for (item, _facts), evidence, receipt in zip(existing, gathered.evidence, gathered.receipts):
        key = _check_vouching(evaluate_key(item, evidence, receipt), gathered.gaps)
        examined.append(_check_sealable(key, stores))

    return apply_refusals_to_copies(examined), describe_unexamined([*gathered.not_looked_at, *in_stores.not_looked_at])


def check_future_key(location: str, certificates: Sequence[str]) -> None:
    """Raise what ``examine_keys`` would hold against any new key at a location, given its option ``certificates``."""
    ssh_directories = evidences.list_ssh_directories(reference.find_file(location), SshPaths())
    check_new_key(ssh_directories, evidences.read_named_certificates(certificates))


def describe_unexamined(texts: Iterable[str]) -> list[Message]:
    """Return a message for each file or directory that the search for usage evidence has skipped."""
    return [Message("evidence-not-examined", f"not examined for usage evidence: {text}") for text in texts]


def _gather_evidence(
    params: Options, subjects: list[evidences.KeyToExamine], findings: Findings
) -> evidences.GatheredEvidence:
    """Search this host for certificates, CSRs and SSH files that show the keys' usage, adding to ``findings``."""
    _require_absolute_paths("search", params["search"])
    _require_absolute_paths("authorized_keys", params["authorized_keys"])
    ssh_paths = SshPaths(extra=tuple(params["authorized_keys"]))
    state_dir = receipt_files.choose_state_dir(params["state_dir"])
    passphrases = KeystorePassphrases([*params["keys"], *params["other_keys"]])
    others = _list_other_directories(params)
    return evidences.gather(subjects, state_dir, params["search"], ssh_paths, findings, passphrases.find, others)


def _list_other_directories(params: Options) -> set[str]:
    """Return the real paths of the existing directories with the files of ``other_keys``."""
    paths = set()
    for item in params["other_keys"]:
        paths.add(os.path.dirname(item["key"]))
        paths.add(os.path.dirname(item["certificate"] or ""))
        paths.add(item["rotation_dir"] or "")
    return {os.path.realpath(path) for path in paths if os.path.isabs(path) and os.path.isdir(path)}


def apply_refusals_to_copies(examined: list[ExaminedKey]) -> list[ExaminedKey]:
    """Return the keys, with a refusal to archive one copy of a key applied to all its other copies."""
    ranked = sorted(examined, key=_rank_refusal)  # the last refusal wins
    refusals = {}
    for key in ranked:
        if key.evidence and key.refusal:
            refusals[key.evidence.facts.key_id] = key.refusal

    results = []
    for key in examined:
        if key.evidence and key.evidence.facts.key_id in refusals:
            results.append(replace(key, refusal=refusals[key.evidence.facts.key_id], usage=None))
        else:
            results.append(key)
    return results


def mark_homes(examined: Iterable[ExaminedKey], housed_ids: Iterable[str]) -> list[ExaminedKey]:
    """Return the keys, with ``is_home`` set for the first keystore of each key whose item declares its format.

    A key is expected at only one location of a host. ``housed_ids`` are the keys that belong at other locations.
    """
    taken = set(housed_ids)
    marked = []
    for key in examined:
        facts = key.evidence.facts if key.evidence else None
        is_declared = key_bundles.declares_format(key.item)
        if facts and is_declared and keys_to_archive.is_only_a_copy(facts.container) and facts.key_id not in taken:
            taken.add(facts.key_id)
            marked.append(replace(key, is_home=True))
        else:
            marked.append(key)
    return marked


def _rank_refusal(key: ExaminedKey) -> int:
    """Rank a refusal, so that neither a lack of evidence nor the wrong kind of encryption hides evidence of signing."""
    if isinstance(key.refusal, _LACK_OF_EVIDENCE):
        return 0
    return 1 if is_wrong_encryption(key.refusal) else 2


def is_wrong_encryption(refusal: KeyopsError | None) -> bool:
    """Return whether a key is refused only because a certificate allows the wrong kind of encryption."""
    return isinstance(refusal, UsageConflictRefused) and refusal.is_wrong_encryption


def _require_absolute_paths(option: str, paths: list[str]) -> None:
    """Raise OptionError for a relative path, which would depend on the module's working directory."""
    for path in paths:
        if not os.path.isabs(path):
            raise OptionError(f"{option}: {path!r} is not an absolute path; begin it with /")


def _build_evidence_subject(
    item: KeyItem, facts: KeyFacts, vouched: frozenset[str], generated_ids: Collection[str]
) -> evidences.KeyToExamine:
    """Bundle a key's path, ``usage`` option and configured certificates for the search for signs that it signs."""
    path = reference.find_file(item["key"])
    named = evidences.read_named_certificates(item["certificates"])
    certificate_path = item.get("certificate")
    certificate_file = certificate_files.read(certificate_path) if certificate_path else None
    installed = tuple(certificate_file.certificates) if certificate_file else ()
    own = [certificate for certificate in installed if certificate.key_id == facts.key_id]
    return evidences.KeyToExamine(
        facts,
        path,
        item["usage"],
        (*named, *own),
        item["accept_declared_usage"],
        matched_by=item.get("_matched_by"),
        vouched=vouched,
        installed=installed,
        is_new=facts.key_id in generated_ids or KeyLocation.of_item(item).is_successor,
    )


def evaluate_key(item: KeyItem, evidence: Evidence, receipt: Receipt | None) -> ExaminedKey:
    """Return an existing key with its usage if ``evidence`` of its use allows archiving, or else with the reason."""
    try:
        usage = check_archivable(evidence)
    except ArchiveRefusal as refusal:
        return ExaminedKey(item, evidence, receipt, refusal=refusal)
    return ExaminedKey(item, evidence, receipt, usage=usage)


def _check_vouching(key: ExaminedKey, gaps: Sequence[str]) -> ExaminedKey:
    """Return the key, with a refusal if only ``accept_declared_usage`` confirms its usage, and the search had gaps."""
    if not gaps or key.refusal or key.evidence is None or not key.evidence.accept_declared_usage:
        return key
    if not evaluate_key(key.item, replace(key.evidence, accept_declared_usage=False), key.receipt).refusal:
        return key

    message = Message(
        "vouched-key-with-unread-evidence",
        "only accept_declared_usage indicates that this key has never signed, and evidence that it signs may be in "
        f"what cannot be read: {join_first(list(gaps), _MAX_NAMED_GAPS, '; ')}",
        offer(
            "Make that readable or move it away, or give the key a certificate or CSR for encryption only", "correct"
        ),
        place=key.item["key"].partition("?")[0],
        key_id=key.evidence.facts.key_id,
    )
    if messages.is_accepted(message):
        return key
    return replace(key, usage=None, refusal=message.build_acceptable_error(EvidenceNotReadable))


def _check_sealable(key: ExaminedKey, stores: OpenStores) -> ExaminedKey:
    """Return the key, with the reason if it may be archived but its store does not release it."""
    if key.refusal:
        return key
    try:
        stores.get(key.item).require_sealable(key.item)
    except NotWrappable as refusal:
        key = replace(key, needs_import=not stores.get(key.item).can_release_keys(key.item))
        presealed = stores.get(key.item).find_presealed(key.item)
        if key.receipt is None and presealed is None:
            return replace(key, usage=None, refusal=refusal)
        return replace(key, wrap_error=refusal, presealed=presealed)
    return key


def _evaluate_missing_key(item: KeyItem, is_lost: bool) -> ExaminedKey:
    """Report a missing key as lost, or, if not yet generated, check that its ``usage`` option allows archiving."""
    if is_lost:
        return ExaminedKey(item, lost=True)
    try:
        check_declared_usage(item["key"], item["usage"])
    except ArchiveRefusal as refusal:
        return ExaminedKey(item, refusal=refusal)
    return ExaminedKey(item)
