# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Examine the files that the patterns of a task match. Each gets all checks of a declared key.

No file's problem affects another: an unreadable one is reported with its cause, and so is a directory.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field, replace

from ..._base import messages
from ..._base.errors import FileMissing, KeyopsError
from ..._base.host_task import HostTask
from ..._base.locations.location import KeyLocation
from ..._base.model import KeyFacts
from ..._base.receipt_files import normalize_location
from ..._pki.keys import key_patterns
from ..._pki.keys.key_patterns import KeyPattern
from ..._protocol.key_archive import KeyItem, Options
from . import file_forms
from .examined_keys import ExaminedKey, examine_existing_keys
from .store import OpenStores, StoreOpener, open_stores


@dataclass
class Matches:
    """What one pattern has matched, apart from its readable keys.

    Attributes:
        paths: All files that may have a private key.
        others: The links, directories and devices, and the files with only public data.
        errors: By the path of a file, or by the pattern itself, why it cannot be read.
        files: How each readable key file stores its key.
        deeper: An example of a pattern with a slash, if this one may have missed keys in subdirectories.
        unreached: The key files behind its links or one level deeper, which no item declares or matches.
        is_missing: Whether its directory does not exist.
    """

    paths: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    errors: dict[str, KeyopsError] = field(default_factory=dict)
    files: list[file_forms.KeyFile] = field(default_factory=list)
    deeper: str | None = None
    unreached: list[str] = field(default_factory=list)
    is_missing: bool = False


@dataclass
class MatchedKeys:
    """The outcome for all patterns of a task.

    Attributes:
        pattern_indexes: By the path of a file, the index of the first pattern that has matched it.
        opened: The digests of the PKCS#12 files that were decrypted.
    """

    by_pattern: list[Matches] = field(default_factory=list)
    keys: list[ExaminedKey] = field(default_factory=list)
    pattern_indexes: dict[str, int] = field(default_factory=dict)
    opened: frozenset[str] = frozenset()


def examine(
    task: HostTask[Options], patterns: Sequence[KeyItem], unmatched: Iterable[str], open_store: StoreOpener
) -> MatchedKeys:
    """List and examine the matches of these items, without the task's other keys and the locations ``unmatched``."""
    declared = {normalize_location(item["key"]) for item in (*task.params["keys"], *task.params["other_keys"])}
    declared.update(map(normalize_location, unmatched))
    found = MatchedKeys()
    existing: list[tuple[KeyItem, KeyFacts]] = []
    subtask = replace(task, params={**task.params, "keys": list(patterns)})
    with open_stores(subtask, open_store) as stores:
        for index, item in enumerate(patterns):
            key_patterns.check(item)
            pattern = KeyPattern(normalize_location(item["key"]), str(item.get("match")))
            matches = _list_matches(pattern, declared)
            found.by_pattern.append(matches)
            for path in matches.paths:
                if found.pattern_indexes.setdefault(path, index) == index:
                    key_item: KeyItem = {**item, "key": path, "match": None, "_matched_by": pattern.encode()}
                    existing += _read_keys(key_item, stores, matches)
        found.keys, unexamined = examine_existing_keys(subtask, stores, existing)
        found.opened = stores.collect_certificates().opened
    _find_unreached(patterns, found, declared)
    messages.report(*unexamined)
    return found


def review_files(
    patterns: Sequence[KeyItem], found: MatchedKeys, keys: Iterable[ExaminedKey]
) -> list[file_forms.KeyFile]:
    """Report how recovery would change the files of these matches, and return the files. Refused keys are skipped."""
    archivable = {key.item["key"] for key in keys if not key.refusal}
    reviewed = []
    for item, pattern, matches in zip(patterns, key_patterns.list_patterns(patterns), found.by_pattern):
        files = [file for file in matches.files if file.path in archivable]
        messages.report(*file_forms.list_differences(pattern.text, item, files))
        reviewed += files
    return reviewed


def drop_copies(keys: Iterable[ExaminedKey], declared_ids: Collection[str]) -> list[ExaminedKey]:
    """Return each key once, at the path that its receipt names if it is still there, and no declared key."""
    by_id: dict[str, ExaminedKey] = {}
    for key in keys:
        if key.evidence is None or key.evidence.facts.key_id in declared_ids:
            continue
        location = KeyLocation.of_item(key.item).locate_key(key.evidence.facts.key_id)
        is_noted = key.receipt is not None and key.receipt.place == location
        if is_noted or key.evidence.facts.key_id not in by_id:
            by_id[key.evidence.facts.key_id] = key
    return list(by_id.values())


def _list_matches(pattern: KeyPattern, declared: Collection[str]) -> Matches:
    try:
        listing = pattern.list_matches(declared)
        deeper = pattern.suggest_deeper(listing)
    except KeyopsError as error:
        return Matches(errors={pattern.text: error})
    is_missing = not os.path.exists(pattern.directory)
    return Matches(listing.files, listing.others, dict(listing.errors), deeper=deeper, is_missing=is_missing)


def _find_unreached(patterns: Sequence[KeyItem], found: MatchedKeys, declared: Collection[str]) -> None:
    """Add the key files that each pattern misses. All patterns come first, since a link may lead to any match."""
    doubtful = [
        (item, matches) for item, matches in zip(patterns, found.by_pattern) if matches.others or matches.deeper
    ]
    if not doubtful:
        return
    handled = {os.path.realpath(path) for path in (*declared, *found.pattern_indexes)}
    for item, matches in doubtful:
        pattern = KeyPattern(normalize_location(item["key"]), str(item.get("match")))
        try:
            matches.unreached = pattern.list_unreached(key_patterns.Listing(matches.paths, matches.others), handled)
        except KeyopsError as error:
            matches.errors[pattern.text] = error


def _read_keys(item: KeyItem, stores: OpenStores, matches: Matches) -> list[tuple[KeyItem, KeyFacts]]:
    """Return a match's keys with their public facts; none if it was just pruned, or if ``matches`` gets its error."""
    store = stores.get(item)
    try:
        further = store.examine_further_keys(item, ())
        items: list[KeyItem] = [item]
        items += [{**item, "key": location} for location in further.locations]
        keys = [(each, facts) for each in items if (facts := store.examine_key(each, True))]
        if keys and not KeyLocation.of_item(item).capabilities.holds_key_history:
            matches.files.append(file_forms.inspect(item, keys[0][1]))
    except FileMissing:
        return []
    except KeyopsError as error:
        matches.errors[item["key"]] = error
        return []

    return keys
