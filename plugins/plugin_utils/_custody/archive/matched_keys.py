# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report what the patterns of an archiving have matched (the option ``match``; module_utils/_pki/keys/key_patterns.py).

A match that is refused or unreadable stops no other key, and is a failure only after they are archived. One that has
vanished is a warning, because applications prune their keys. A key behind a link, or one level deeper, is a problem.
"""

from __future__ import annotations

import posixpath
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base import messages, remedies
from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.names import MAX_LOCATION_LENGTH, escape_controls, is_valid_name, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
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
    """Return an outcome with the patterns' counts and the failure for their refused files; report the rest.

    Args:
        expected: By location, the IDs of the archived keys that the vault had on the host before.
        must_fail: Whether a refusal is a failure, and not a warning.
    """
    rows = list(outcome.rows)
    present = {row["key"] for row in rows} | {row["key_id"] for row in rows}
    counts = []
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
        _report_skipped(pattern, facts, must_fail)
        _report_odd_paths(pattern, facts["rows"])
        unseen = [path for path in expected if posixpath.dirname(path) in facts["errors"]]
        _report_vanished(pattern, expected, {*present, *facts["paths"], *unseen})
        _report_overwritten(pattern, facts["rows"], expected, present)

    refusals = {row["key"]: row["refusal"] for row in rows if row["refusal"] and row["key"] in matched_paths}
    failures = [outcome.failure] if outcome.failure else []
    if unlisted:
        failures.insert(0, Failure.of_keys(unlisted))
    if refusals and must_fail:
        failures.insert(0, _describe_refusals(refusals))
    elif refusals:
        skipped = _describe_refusals(refusals)
        messages.report(Message("refused-keys-skipped", skipped.message, Remedy(steps=tuple(skipped.remedies))))
    return replace(outcome, rows=rows, matches=counts, failure=Failure.join(failures))


def report_missing_directories(patterns: Sequence[protocol.KeyItem], reports: Sequence[protocol.PatternFacts]) -> None:
    """Report each pattern whose directory does not exist."""
    for pattern, facts in zip(key_patterns.list_patterns(patterns), reports):
        if facts["is_missing"]:
            cause = f"{pattern.text}: nothing was archived, because its directory does not exist"
            remedy = offer(
                "Correct key in the item, or start the application. If the keys are lost, recover them", "correct"
            )
            messages.report(Message("pattern-directory-missing", cause, remedy, place=pattern.directory))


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


def _report_skipped(pattern: KeyPattern, facts: protocol.PatternFacts, must_fail: bool) -> None:
    """Report if a pattern has matched something that is no key file, or may have missed subdirectories."""
    remedy = remedies.NONE
    if facts["deeper"]:
        advice = f"For keys in subdirectories, give both levels, as in match: '{facts['deeper']}'"
        remedy = Remedy(escape_controls(advice))
    if facts["unreached"] and must_fail:
        unreached = join_first(facts["unreached"], _MAX_NAMED_FILES)
        cause = f"{pattern.text}: keys behind a link or in a subdirectory are not archived: {unreached}"
        remedy = offer(
            remedy.text or "Add an item whose key and match select the files that the links lead to", "correct"
        )
        messages.report(Message("pattern-skips-keys", escape_controls(cause), remedy, place=pattern.text))
    elif facts["others"]:
        others = join_first(facts["others"], _MAX_NAMED_FILES)
        cause = f"{pattern.text}: not archived, because it is a link, or no file with a private key: {others}"
        messages.report(Message("match-is-no-key-file", escape_controls(cause), remedy, place=pattern.text))
    elif facts["deeper"]:
        cause = f"{pattern.text}: only files in its subdirectories have such a name, and they are not archived"
        messages.report(Message("matches-only-in-subdirectories", escape_controls(cause), remedy, place=pattern.text))


def _report_odd_paths(pattern: KeyPattern, rows: Sequence[protocol.FactsRow]) -> None:
    """Report the matches whose paths a recovery request could not name."""
    paths = [row["key"] for row in rows if not is_valid_name(row["key"], MAX_LOCATION_LENGTH)]
    if paths:
        cause = f"{len(paths)} key(s) could only be recovered to another path: {join_first(paths, _MAX_NAMED_FILES)}"
        remedy = Remedy(
            f"Rename them: a path must have at most {MAX_LOCATION_LENGTH} characters, no control character and no "
            "trailing space"
        )
        messages.report(Message("match-has-unusable-path", escape_controls(cause), remedy, place=pattern.text))


def _report_vanished(pattern: KeyPattern, expected: Mapping[str, str], present: Collection[str | None]) -> None:
    """Report the archived matches that are gone, unless a later key remains, as when an application prunes old ones.

    ``expected`` is in the order of archiving. ``present`` has the paths and the key IDs that the host has.
    """
    covered = {path: key_id for path, key_id in expected.items() if pattern.covers(path)}
    vanished = [path for path, key_id in covered.items() if path not in present and key_id not in present]
    has_new_match = any(path and path not in covered and pattern.covers(path) for path in present)
    if vanished and vanished[-1] == next(reversed(covered)) and not has_new_match:
        latest_first = join_first(vanished[::-1], _MAX_NAMED_FILES)
        cause = (
            f"{pattern.text}: {len(vanished)} archived key(s) are no longer on the host: {latest_first}. Their "
            "archives stay"
        )
        messages.report(Message("matched-keys-are-gone", escape_controls(cause), place=pattern.text))


def _report_overwritten(
    pattern: KeyPattern, rows: Sequence[protocol.FactsRow], expected: Mapping[str, str], present: Collection[str | None]
) -> None:
    """Report the archived matches that have given way to other keys. Their paths no longer select them.

    A pattern without a wildcard names one file, which overwritten_keys.py reports like a declared key.
    """
    former = {row["key"]: expected[row["key"]] for row in rows if row["key"] in expected and row["key"] != pattern.text}
    gone = [f"{path} was {key_id}" for path, key_id in former.items() if key_id not in present]
    if gone:
        cause = (
            f"{len(gone)} archived key(s) were overwritten: {join_first(gone, _MAX_NAMED_FILES)}. Their archives stay"
        )
        messages.report(Message("matched-keys-overwritten", escape_controls(cause), place=pattern.text))


def _describe_refusals(refusals: Mapping[str, ErrorRow]) -> Failure:
    explained = list(refusals.items())[:_MAX_EXPLAINED_FILES]
    causes = Failure.of_keys({path: {**error, "message": error["message"].rstrip(".")} for path, error in explained})
    sentences = [f"{len(refusals)} match(es) were not archived: {causes.message}"]
    if len(refusals) > len(explained):
        sentences.append(f"{len(refusals) - len(explained)} more are in results")
    texts = dict.fromkeys(_REMEDIES.get(error["class"], _OTHER_REMEDY) for error in refusals.values())
    offers = [offer(text, "correct") for text in texts if text]
    message = remedies.format_line(". ".join(sentences), Remedy(". ".join(remedy.text for remedy in offers)))
    steps = remedies.list_steps([Remedy(steps=tuple(causes.remedies)), *offers])
    return replace(causes, message=escape_controls(message), remedies=steps)
