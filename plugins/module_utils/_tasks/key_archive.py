# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of key_archive, in the steps that the controller requests.

- ``facts``: Report the keys, their usage evidence and any refusals, also for the matches of patterns. No key is changed
  or fully loaded. The receipt of a key that has moved gets its new location, and expired recovery requests are
  removed.
- ``seal``: Evaluate the new keys again, validate them fully, seal them to the groups, and answer the possession
  challenges. Only ciphertext and public facts leave the host.
- ``prove``: Prove possession of refused signing keys, for the signing register (refused_signing_keys.py).
- ``receipt``: Store the receipts, after the vault has stored the records.
- ``check_presence``: Report whether the files of undeclared keys still exist.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from .._base import messages, receipt_files
from .._base.errors import KeyopsError, OptionError, SigningAttributeRefused
from .._base.formats import age_locations, canonical, times
from .._base.fs import presence
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.location import KeyLocation
from .._base.messages import Message
from .._base.remedies import offer
from .._lifecycle.archiving import file_forms, new_receipts
from .._lifecycle.archiving.examined_keys import (
    ExaminedKey,
    apply_refusals_to_copies,
    examine_keys,
    is_wrong_encryption,
    mark_homes,
)
from .._lifecycle.archiving.keys_to_archive import is_only_a_copy
from .._lifecycle.archiving.store import FurtherKeys, open_stores
from .._pki.keys import certificate_parts
from .._pki.usage import eligibility, explicit_usage
from .._pki.usage.key_evidence import Evidence
from .._protocol import key_archive as protocol
from .._protocol.common import ErrorRow
from .._protocol.presence import CHECK_PRESENCE
from .._stores.openers.sealing import open_store

if TYPE_CHECKING:
    from .._lifecycle.archiving.matched_keys import MatchedKeys
    from .._lifecycle.archiving.rotated_keys import Predecessors


@dataclass(frozen=True)
class _DeclaredKeys:
    """What the host has found for the items that are no patterns.

    Attributes:
        keys: One key for each item, and then the further keys.
        further: For each item, the keys that it covers in addition to its key in use.
        predecessors: The old keys, which are not examined yet; none unless the task asks for them.
        receipted: By location, the ID of each key that a receipt expects, and that may be missing.
        opened: The digests of the PKCS#12 files that were decrypted.
    """

    keys: list[ExaminedKey] = field(repr=False)
    further: Sequence[FurtherKeys]
    predecessors: Predecessors = field(repr=False)
    receipted: dict[str, str]
    opened: frozenset[str]


@dataclass(frozen=True)
class _Matches:
    """The keys that only patterns cover, and their files.

    Attributes:
        reports: One for each pattern.
        opened: The digests of the PKCS#12 files that were decrypted.
    """

    keys: list[ExaminedKey] = field(default_factory=list, repr=False)
    reports: list[protocol.PatternFacts] = field(default_factory=list)
    opened: frozenset[str] = frozenset()
    files: list[file_forms.KeyFile] = field(default_factory=list)


def run(task: HostTask[protocol.Options]) -> AnyFlowResult:
    """Do the host's part in archiving private keys: examine, encrypt, prove possession, or save confirmations."""
    if task.step == protocol.FACTS.name:
        return _gather_facts(task)
    if task.step == protocol.SEAL.name:
        # Imported here, so that a host whose keys are all archived loads no sealing code.
        from .._lifecycle.archiving import key_sealing

        with open_stores(task, open_store) as stores:
            return key_sealing.run(task, stores)
    if task.step == protocol.PROVE.name:
        # Imported here, because few tasks have a key that signs.
        from .._lifecycle.archiving import refused_signing_keys

        with open_stores(task, open_store) as stores:
            return refused_signing_keys.run(task, stores)
    if task.step == CHECK_PRESENCE.name:
        paths = task.read_relay(CHECK_PRESENCE)
        return FlowResult(False, [], relay=presence.check(paths))
    return new_receipts.store_receipts(task)


def _gather_facts(task: HostTask[protocol.Options]) -> FlowResult[protocol.FactsReply, protocol.FactsRow]:
    """Report whether each key may be archived.

    1. Examine the declared keys, and refuse a copy of a key that belongs at another declared location.
    2. Examine the old keys that they replaced, and then the matches of the patterns.
    3. Move the receipts of the keys that have moved, and remove the expired recovery requests.
    4. Describe the keys, the forms of their files, and the signing keys in the host's other files.
    """
    request = task.read_relay(protocol.FACTS)
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    patterns = [item for item in task.params["keys"] if item.get("match") is not None]
    items = [item for item in task.params["keys"] if item.get("match") is None]
    task = replace(task, params={**task.params, "keys": items})

    declared = _examine_declared(task, request, state_dir)  # 1
    _refuse_copies(state_dir, declared.keys, request.get("reserved", {}))

    predecessors = _examine_predecessors(task, declared)  # 2
    old_keys = [key for _index, key in predecessors]
    declared, matches = _examine_matches(task, patterns, declared, old_keys)
    if not task.check_mode:
        _relocate_receipts(state_dir, declared.keys + matches.keys)  # 3
        _remove_expired_requests(state_dir)

    relay = describe_evidence(declared.keys + old_keys + matches.keys)  # 4
    forms = file_forms.describe_forms(file_forms.review_listed(declared.keys) + matches.files)
    if forms:
        relay["forms"] = forms
    if patterns:
        relay["patterns"] = matches.reports
    if request.get("other_files"):
        # Imported here: only the role archive asks for these.
        from .._lifecycle.archiving import other_signing_keys

        relay["signing_keys"] = other_signing_keys.describe(request["other_files"], task.params["other_keys"])
    relay["opened"] = sorted(declared.opened | matches.opened)
    relay["receipted"] = declared.receipted
    relay["not_in_use"] = [item["key"] for item, keys in zip(items, declared.further) if keys.uses_unsupported_key]
    rows = [build_facts_row(key) for key in declared.keys]
    relay["identities"], replaced = classify_further_keys(rows[len(items) :], declared.further)
    relay["predecessors"] = _describe_predecessors(predecessors) + replaced
    return FlowResult(False, rows[: len(items)], relay=relay)


def _examine_declared(
    task: HostTask[protocol.Options], request: protocol.FactsRequest, state_dir: str
) -> _DeclaredKeys:
    """Examine the keys that the task's items cover, and find their predecessors while the stores are open."""
    items = task.params["keys"]
    # Only the location of a key that has a file to itself is an existing path.
    may_be_lost = [item["key"] for item in items if not os.path.exists(KeyLocation.of_item(item).text)]
    receipted = receipt_files.read_expected_keys(state_dir, may_be_lost)
    expected = [*request.get("belongs", ()), *receipted]

    predecessors: Predecessors = []
    with open_stores(task, open_store) as stores:
        further = [stores.get(item).examine_further_keys(item, expected) for item in items]
        expected += [item["key"] for item, keys in zip(items, further) if keys.is_incomplete]
        indexes = _index_further_keys(further)
        further_items: list[protocol.KeyItem] = [{**items[index], "key": key} for key, index in indexes.items()]

        extended_task = replace(task, params={**task.params, "keys": [*items, *further_items]})
        examined, unexamined = examine_keys(extended_task, stores, expected, generated_ids=request.get("generated", ()))
        messages.report(*unexamined)
        opened = stores.collect_certificates().opened
        if task.params["predecessors"]:
            # Imported here: few tasks ask for predecessors.
            from .._lifecycle.archiving import rotated_keys

            predecessors = rotated_keys.find_predecessors(items, stores, _collect_key_ids(examined))
    own_locations = {item["key"] for item in items}
    housed_ids = [key_id for location, key_id in request.get("reserved", {}).items() if location not in own_locations]
    return _DeclaredKeys(mark_homes(examined, housed_ids), further, predecessors, receipted, opened)


def _examine_predecessors(task: HostTask[protocol.Options], declared: _DeclaredKeys) -> list[tuple[int, ExaminedKey]]:
    """Return the old keys, each with the index of its item."""
    if not declared.predecessors:
        return []

    # Imported here: few tasks ask for predecessors.
    from .._lifecycle.archiving import rotated_keys

    return rotated_keys.examine_predecessors(task, declared.predecessors, open_store)


def _examine_matches(
    task: HostTask[protocol.Options],
    patterns: list[protocol.KeyItem],
    declared: _DeclaredKeys,
    old_keys: list[ExaminedKey],
) -> tuple[_DeclaredKeys, _Matches]:
    """Return the declared keys with any refusals of their matched copies, and the matches that are no copies."""
    if not patterns:
        return declared, _Matches()
    # Imported here: few tasks have a pattern.
    from .._lifecycle.archiving import matched_keys

    request = task.read_relay(protocol.FACTS)
    found = matched_keys.examine(task, patterns, request.get("unmatched", ()), open_store)
    # A certificate next to a matched copy also refuses the declared key.
    all_copies = apply_refusals_to_copies(declared.keys + found.keys)
    declared = replace(declared, keys=all_copies[: len(declared.keys)])
    declared_ids = _collect_key_ids(declared.keys + old_keys)
    declared_ids.update(request.get("reserved", {}).values(), declared.receipted.values())
    matched = matched_keys.drop_copies(all_copies[len(declared.keys) :], declared_ids)
    matched = mark_homes(matched, ())
    files = matched_keys.review_files(patterns, found, matched)
    return declared, _Matches(matched, _describe_patterns(found, matched), found.opened, files)


def _collect_key_ids(keys: Iterable[ExaminedKey]) -> set[str]:
    """Return the IDs of those of these keys that could be read."""
    return {key.evidence.facts.key_id for key in keys if key.evidence}


def _index_further_keys(further: Sequence[FurtherKeys]) -> dict[str, int]:
    """Return, by the location of each further key, the index of the item that covers it."""
    return {location: index for index, keys in enumerate(further) for location in keys.locations}


def classify_further_keys(
    rows: Iterable[protocol.FactsRow], further: Sequence[FurtherKeys]
) -> tuple[list[protocol.Predecessor], list[protocol.Predecessor]]:
    """Return the reports on the further keys that are current, and on those that a rotation has replaced."""
    indexes = _index_further_keys(further)
    current: list[protocol.Predecessor] = []
    replaced: list[protocol.Predecessor] = []
    for row in rows:
        index = indexes[row["key"]]
        entries = replaced if row["key"] in further[index].replaced else current
        entries.append(protocol.Predecessor(index=index, certificate=None, row=row))
    return current, replaced


def _describe_predecessors(predecessors: Iterable[tuple[int, ExaminedKey]]) -> list[protocol.Predecessor]:
    """Return the report on each old key, given with the index of its item."""
    return [
        protocol.Predecessor(index=index, certificate=key.item["certificate"], row=build_facts_row(key))
        for index, key in predecessors
    ]


def _describe_patterns(found: MatchedKeys, keys: list[ExaminedKey]) -> list[protocol.PatternFacts]:
    """Return the report on each pattern, with those of these keys that it was the first to match."""
    reports = []
    for matches in found.by_pattern:
        errors = {path: error.build_row() for path, error in matches.errors.items()}
        reports.append(
            protocol.PatternFacts(
                rows=[],
                paths=matches.paths,
                others=matches.others,
                errors=errors,
                deeper=matches.deeper,
                unreached=matches.unreached,
                is_missing=matches.is_missing,
            )
        )
    for key in keys:
        reports[found.pattern_indexes[age_locations.get_file(key.item["key"])]]["rows"].append(build_facts_row(key))
    return reports


def _refuse_copies(state_dir: str, examined: list[ExaminedKey], reserved: Mapping[str, str]) -> None:
    """Raise OptionError for a key that belongs at another declared location, at which this step has found no key.

    A key is expected at only one location of a host. If it moved to the copy, its loss at the other would be forgotten.
    """
    found = {key.item["key"]: key.evidence.facts for key in examined if key.evidence}
    unseen = [location for location in reserved if location not in found]
    by_receipts = receipt_files.read_expected_keys(state_dir, unseen, found)
    homes = {key_id: location for location, key_id in by_receipts.items()}
    homes.update({reserved[location]: location for location in unseen})
    for location, facts in found.items():
        if facts.key_id in homes and not is_only_a_copy(facts.container):
            remedy = offer("name it once", "remove_item", key=location)
            raise OptionError(
                f"keys: {location} has the same key that was archived from {homes[facts.key_id]}, which is also "
                "declared",
                remedy,
            )


def _relocate_receipts(state_dir: str, examined: list[ExaminedKey]) -> None:
    """Update the path in the host's record that a key is archived, for each archivable key that has moved.

    A keystore that is only a copy is skipped.
    """
    locations = []
    for key in examined:
        if key.evidence and not key.refusal and (key.is_home or not is_only_a_copy(key.evidence.facts.container)):
            location = KeyLocation.of_item(key.item).locate_key(key.evidence.facts.key_id)
            locations.append((key.receipt, location))
    receipt_files.update_locations(state_dir, locations)


def _remove_expired_requests(state_dir: str) -> None:
    """Remove the ephemeral keys of expired recovery requests, which would still decrypt the vault's approvals."""
    directory = receipt_files.get_requests_directory(state_dir)
    try:
        if not os.path.isdir(directory) or not os.listdir(directory):
            return
        # Imported here: few hosts have a request.
        from .._custody.release import pending_requests

        pending_requests.remove_expired(state_dir, times.now())
    except (KeyopsError, OSError) as error:
        cause = f"the ephemeral keys of expired recovery requests were not removed: {error}"
        remedy = offer(f"Let the run's user read and write {directory}, and run this again", "correct")
        messages.report(Message("expired-request-not-removed", cause, remedy, place=directory))


def describe_evidence(examined: list[ExaminedKey]) -> protocol.FactsReply:
    """Return the keys' certificates and chains, and the number and digest of each event that logged their archiving."""
    certificates = {}
    ca_certificates: set[bytes] = set()
    heads = set()
    for key in examined:
        if key.evidence:
            certificates[key.evidence.facts.key_id] = _list_certificates(key.evidence)
            ca_certificates.update(key.evidence.ca_certificates)
        if key.receipt:
            heads.add((key.receipt.log_number, key.receipt.log_digest))
    reply: protocol.FactsReply = {"certificates": certificates, "heads": sorted(heads)}
    if ca_certificates:
        reply["ca_certificates"] = [canonical.encode_base64(der) for der in sorted(ca_certificates)]
    return reply


def _list_certificates(evidence: Evidence) -> list[str]:
    """Return a key's certificates in base64, to archive with it. CSRs are omitted: each would need a new record."""
    certificates = set()
    for facts in (*evidence.named, *evidence.nearby):
        if facts.key_id == evidence.facts.key_id and facts.kind == certificate_parts.CERTIFICATE:
            certificates.add(facts.der)
    return [canonical.encode_base64(der) for der in sorted(certificates)]


def build_facts_row(key: ExaminedKey) -> protocol.FactsRow:
    """Return a key's ID, usage, public key and any reason not to archive it, for the Ansible controller."""
    row: protocol.FactsRow = {
        "key": key.item["key"],
        "usage": key.usage or key.item["usage"],
        "refusal": describe_error(key.refusal),
        "key_id": None,
        "algorithm": None,
        "container": None,
        "public_key": None,
        "receipt": key.receipt.sealed_key if key.receipt else None,
        "stays_inside": str(key.wrap_error) if key.wrap_error else None,
        "lost": key.lost,
        "signing_usage": None,
    }
    if not key.evidence:
        return row

    facts = key.evidence.facts
    row["key_id"] = facts.key_id
    row["algorithm"] = facts.algorithm
    row["container"] = facts.container
    row["public_key"] = canonical.encode_base64(facts.public_key)
    if key.is_home:
        row["is_home"] = True
    if key.needs_import:
        row["needs_import"] = True
    if key.presealed:
        row["presealed"] = key.presealed
    if key.refusal:
        row["signing_usage"] = explicit_usage.find_explicit_usage(key.evidence)

    remaining_refusal = key.refusal
    if isinstance(key.refusal, SigningAttributeRefused) and facts.allows_everything:
        remaining_refusal = eligibility.find_refusal_ignoring_stored_usage(key.evidence)
        row["without_mark"] = type(remaining_refusal).__name__ if remaining_refusal else ""
    if is_wrong_encryption(remaining_refusal):
        row["wrong_encryption"] = True
    return row


def describe_error(error: KeyopsError | None) -> ErrorRow | None:
    """Return the class and message of an error, or None if there is no error."""
    return None if error is None else error.build_row()
