# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report what the patterns of an archiving have matched (the option ``match``; module_utils/_pki/keys/key_patterns.py).

A match that is refused or unreadable stops no other key, and is a failure only after they are archived. One that has
vanished is a warning, because applications prune their keys.
"""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.names import MAX_LOCATION_LENGTH, escape_controls, is_valid_name, join_first
from ....module_utils._base.remedy_rows import offer
from ....module_utils._pki.keys import key_patterns
from ....module_utils._pki.keys.key_patterns import KeyPattern
from ....module_utils._protocol import key_archive as protocol
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.failures import Failure
from ..._ansible.host_reply import explain_malformed_reply
from .archive_results import Archived

_MAX_NAMED_FILES = 5
_MAX_EXPLAINED_FILES = 20
#: By error class, what to do about a match. It is empty if the error's own message is enough.
_REMEDIES = {
    "WrongPassphrase": "Correct the item's passphrase; a scheduled job may need it in its environment_file",
    "KeyUnreadable": "If a file was still being written, run again",
    "DeclaredUsageOnlyRefused": "",
    "EvidenceNotReadable": "",
}
_OTHER_REMEDY = "Move a file that must not be archived out of the pattern, or narrow the option match"


def list_keys(
    patterns: Sequence[protocol.KeyItem], reports: Sequence[protocol.PatternFacts]
) -> list[tuple[protocol.KeyItem, protocol.FactsRow]]:
    """Return an item and the host's facts for each matched key. A host cannot choose a path outside its patterns."""
    keys: list[tuple[protocol.KeyItem, protocol.FactsRow]] = []
    with explain_malformed_reply("its matches"):
        for item, pattern, report in zip(patterns, key_patterns.list_patterns(patterns), reports, strict=True):
            rows = report["rows"]
            files = {age_locations.get_file(row["key"]) for row in rows}
            if len(files) > key_patterns.MAX_MATCHES or not all(pattern.covers(row["key"]) for row in rows):
                raise FormatError(f"they are not those of {pattern.text}")
            keys += [({**item, "key": row["key"], "match": None, "_matched_by": pattern.encode()}, row) for row in rows]
    return keys


def report(
    outcome: Archived,
    patterns: Sequence[protocol.KeyItem],
    reports: Sequence[protocol.PatternFacts],
    expected: Mapping[str, str],
    must_fail: bool,
) -> Archived:
    """Return an outcome with the patterns' counts and warnings, and with the failure for their refused files.

    Args:
        expected: By location, the IDs of the archived keys that the vault had on the host before.
        must_fail: Whether a refusal is a failure, and not a warning.
    """
    rows = list(outcome.rows)
    present = {row["key"] for row in rows} | {row["key_id"] for row in rows}
    counts = []
    warnings = []
    unlisted: dict[str, ErrorRow] = {}
    matched_paths: set[str] = set()
    for pattern, facts in zip(key_patterns.list_patterns(patterns), reports):
        rows += [_build_unreadable_row(path, error) for path, error in facts["errors"].items()]
        if pattern.text in facts["errors"]:
            unlisted[pattern.text] = facts["errors"][pattern.text]
            continue
        count = len(facts["rows"]) + sum(map(pattern.covers, facts["errors"]))
        counts.append(protocol.MatchRow(key=pattern.directory, match=pattern.names, count=count))
        matched_paths.update(facts["errors"], (row["key"] for row in facts["rows"]))
        warnings += _warn_of_skipped(pattern, facts)
        warnings += _warn_of_odd_paths(facts["rows"])
        unseen = [path for path in expected if posixpath.dirname(path) in facts["errors"]]
        warnings += _warn_of_vanished(pattern, expected, {*present, *facts["paths"], *unseen})
        warnings += _warn_of_overwritten(facts["rows"], expected, present)

    refusals = {row["key"]: row["refusal"] for row in rows if row["refusal"] and row["key"] in matched_paths}
    failures = [outcome.failure] if outcome.failure else []
    if unlisted:
        failures.insert(0, Failure.of_keys(unlisted))
    if refusals and must_fail:
        failures.insert(0, _describe_refusals(refusals))
    elif refusals:
        warnings.append(_describe_refusals(refusals).message)
    outcome = outcome.add_warnings(map(escape_controls, warnings))
    return replace(outcome, rows=rows, matches=counts, failure=Failure.join(failures))


def _build_unreadable_row(path: str, error: ErrorRow) -> protocol.Row:
    return protocol.Row(
        key=path,
        key_id=None,
        usage=None,
        algorithm=None,
        state="refused",
        changed=False,
        refusal=error,
        alarm=False,
        record=None,
        sealed_key=None,
    )


def _warn_of_skipped(pattern: KeyPattern, facts: protocol.PatternFacts) -> list[str]:
    """Return a warning if a pattern has matched something that is no key file, or may have missed subdirectories."""
    sentences = []
    if facts["others"]:
        others = join_first(facts["others"], _MAX_NAMED_FILES)
        sentences.append(f"not archived, because it is a link, or no file with a private key: {others}")
    elif facts["deeper"]:
        sentences.append("only files in its subdirectories have such a name, and they are not archived")
    if facts["deeper"]:
        sentences.append(f"For keys in subdirectories, give both levels, as in match: '{facts['deeper']}'")
    return [f"{pattern.text}: {'. '.join(sentences)}"] if sentences else []


def _warn_of_odd_paths(rows: Sequence[protocol.FactsRow]) -> list[str]:
    """Return a warning if a recovery request could not name the paths of some matches."""
    paths = [row["key"] for row in rows if not is_valid_name(row["key"], MAX_LOCATION_LENGTH)]
    if not paths:
        return []
    return [
        f"{len(paths)} key(s) could only be recovered to another path: {join_first(paths, _MAX_NAMED_FILES)}. Rename "
        f"them: a path must have at most {MAX_LOCATION_LENGTH} characters, no control character and no trailing space"
    ]


def _warn_of_vanished(pattern: KeyPattern, expected: Mapping[str, str], present: Collection[str | None]) -> list[str]:
    """Return a warning if archived matches are gone. ``present`` has the paths and the key IDs that the host has."""
    covered = {path: key_id for path, key_id in expected.items() if pattern.covers(path)}
    vanished = [path for path, key_id in covered.items() if path not in present and key_id not in present]
    if not vanished:
        return []
    latest_first = vanished[::-1]
    return [
        f"{pattern.text}: {len(vanished)} archived key(s) are no longer on the host: "
        f"{join_first(latest_first, _MAX_NAMED_FILES)}. Their archives stay. To recover one, run the playbook request "
        "with its path in keyops_request_places"
    ]


def _warn_of_overwritten(
    rows: Sequence[protocol.FactsRow], expected: Mapping[str, str], present: Collection[str | None]
) -> list[str]:
    """Return a warning if archived matches have given way to other keys. Their paths no longer select them."""
    former = {row["key"]: expected[row["key"]] for row in rows if row["key"] in expected}
    gone = [f"{path} was {key_id}" for path, key_id in former.items() if key_id not in present]
    if not gone:
        return []
    return [
        f"{len(gone)} archived key(s) were overwritten: {join_first(gone, _MAX_NAMED_FILES)}. Their archives stay. To "
        "recover one, request it with keyops_request_key_ids, and recover it with keyops_recover_into, which needs "
        "a passphrase of its own"
    ]


def _describe_refusals(refusals: Mapping[str, ErrorRow]) -> Failure:
    explained = list(refusals.items())[:_MAX_EXPLAINED_FILES]
    causes = Failure.of_keys({path: {**error, "message": error["message"].rstrip(".")} for path, error in explained})
    sentences = [f"{len(refusals)} match(es) were not archived: {causes.message}"]
    if len(refusals) > len(explained):
        sentences.append(f"{len(refusals) - len(explained)} more are in results")
    remedies = dict.fromkeys(_REMEDIES.get(error["class"], _OTHER_REMEDY) for error in refusals.values())
    sentences += [offer(remedy, "correct") for remedy in remedies if remedy]
    return replace(causes, message=escape_controls(". ".join(sentences)))
