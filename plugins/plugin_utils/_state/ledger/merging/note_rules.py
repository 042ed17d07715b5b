# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The merge rules for notes.

A series has diverged if the restored vault was used before the merge. Its own notes are then the later ones, and
prevail, except that a restriction is never lost.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from .....module_utils._base.formats import canonical, paths
from .....module_utils._base.formats import freeze as freeze_format
from .....module_utils._base.formats.names import escape_controls
from ...vault import journal, numbered, paging
from ...vault.contract import Vault
from .. import location_notes, records
from ..entries import departures, host_states, key_holders
from ..kinds import Kind
from .comparison import Comparison
from .outcomes import Omission, Outcome, Reason, Restoration


def add(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the unnumbered objects whose paths are unused in the vault, except dismissed bans."""
    taken = both.vault.exists(differing).union(path for path in differing if path in both.dismissed)
    yield Omission(sorted(taken), Reason.SUPERSEDED)
    missing = [path for path in differing if path not in taken]
    names = [path.rpartition("/")[2] for path in missing]
    yield Restoration(missing, partial(both.copy_objects, missing), names)


def name_unfinished(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Report recovery requests, letters and waiting periods as not restored: the operator must repeat them."""
    yield Omission([path for path in differing if path not in both.carried], Reason.REPEAT)


def name_local(_both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Report the objects that describe only the copy as not restored."""
    yield Omission(differing, Reason.LOCAL)


def unite(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Append each of the copy's notes to the vault's series, unless that has a note with the same content."""
    series, _first = kind.split(differing[0])
    stored = {canonical.hash_bytes(content) for _path, content in numbered.walk(both.vault, partial(kind.join, series))}
    for path, content in paging.read_each(both.copy, differing):
        if canonical.hash_bytes(content) not in stored:
            yield Restoration([path], partial(_append, both.vault, kind, series, content))


def keep_latest(both: Comparison, _kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Append the copy's later notes to the vault's series, unless the two series have diverged."""
    if _has_diverged(both, differing):
        yield Omission(differing, Reason.SUPERSEDED)
    else:
        yield Restoration(differing, partial(both.copy_in_order, differing))


def merge_journal(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Apply the copy's changes to those entries of a table that the vault has not changed since."""
    if not _has_diverged(both, differing):
        yield Restoration(differing, partial(both.copy_in_order, differing))
        return

    series, first = kind.split(differing[0])
    in_copy = journal.read(both.copy, kind.join, [series])[series].entries
    in_vault = journal.read(both.vault, kind.join, [series])[series].entries
    changed_in_copy = journal.list_changed(both.copy, kind.join, series, first)
    names = {name for name in changed_in_copy if in_copy.get(name) != in_vault.get(name)}

    def list_restorable() -> set[str]:
        return names - journal.list_changed(both.vault, kind.join, series, first)

    def revise(table: journal.Table) -> journal.Entries:
        entries = {**table.entries, **{name: in_copy.get(name, {}) for name in list_restorable()}}
        return {name: value for name, value in entries.items() if value}

    restorable = list_restorable()
    if restorable:
        yield Restoration(differing, partial(journal.update, both.vault, kind.join, series, revise))
    if restorable != names:
        yield Omission(differing, Reason.SUPERSEDED)


def merge_locations(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the copy's key locations for a host, unless the vault has a later note on that location or key."""
    series, first = kind.split(differing[0])
    host_digest = series.split("/")[1]
    if _is_retired_since(both, host_digest):
        yield Omission(differing, Reason.SUPERSEDED)
        return

    in_copy = location_notes.read_changes(both.copy, host_digest, first)
    if not _has_diverged(both, differing):
        write = partial(both.copy_in_order, differing)
        yield Restoration(differing, partial(_write_locations, both.vault, in_copy, write))
        return

    in_vault = location_notes.read_changes(both.vault, host_digest, first)
    changes = {}
    has_conflict = False
    for location in sorted(in_copy.locations):
        key_id = in_copy.expected.get(location, "")
        if key_id == in_vault.expected.get(location, ""):
            continue
        if location in in_vault.locations or key_id in in_vault.key_ids:
            has_conflict = True
        else:
            changes[location] = key_id
    if changes:
        write = partial(location_notes.record_changes, both.vault, in_copy.host, changes, in_vault.expected)
        yield Restoration(differing, partial(_write_locations, both.vault, in_copy, write))
    if has_conflict:
        yield Omission(differing, Reason.SUPERSEDED)


def _write_locations(vault: Vault, changes: location_notes.Changes, write: Callable[[], None]) -> None:
    """Note the host as a holder first: the revision that names it may have stayed in the copy."""
    key_holders.record_holder(vault, changes.host, records.read_valid(vault, changes.key_ids))
    write()


def _is_retired_since(both: Comparison, host_digest: str) -> bool:
    """Return whether the vault's last report about a host is a retirement of which the copy knows nothing."""
    report = numbered.read_last(both.vault, paths.host_state, [host_digest]).get(host_digest)
    if report is None or host_states.parse_report(report)[1] != host_states.RETIRED:
        return False
    return report not in numbered.read(both.copy, paths.host_state, [host_digest])[host_digest]


def merge_host_states(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the reports that a host was compromised, retired or rebuilt."""
    return _merge_reports(both, kind, differing, host_states.parse_report, host_states.REBUILT)


def merge_owner_states(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Restore the reports that an owner has left or returned."""
    return _merge_reports(both, kind, differing, departures.parse_report, departures.RETURNED)


def _merge_reports(
    both: Comparison, kind: Kind, differing: Sequence[str], parse: Callable[[bytes], tuple[str, str]], in_service: str
) -> Iterator[Outcome]:
    """Restore reports. A host or owner is never put back into service over a later report in the vault."""
    series, first = kind.split(differing[0])
    later_reports = numbered.read(both.vault, kind.join, [series], {series: first})[series]
    reports = dict(paging.read_each(both.copy, differing))
    states = {path: parse(report)[1] for path, report in reports.items()}

    selected = list(differing)
    if later_reports:
        # Add only the restrictions that are in force in the copy, and that the operator has not repeated since.
        later_states = {parse(report)[1] for report in later_reports}
        selected = []
        for path in differing:
            if states[path] == in_service:
                selected.clear()
            elif states[path] not in later_states:
                selected.append(path)
        others = [path for path in differing if path not in selected]
        yield Omission([path for path in others if reports[path] not in later_reports], Reason.SUPERSEDED)

    name, _state = parse(reports[differing[-1]])
    subject = f"{escape_controls(name) or series} ({', then '.join(states[path] for path in selected)})"
    positions = enumerate(selected, start=first + len(later_reports))
    objects = [(kind.join(series, number), reports[path]) for number, path in positions]
    yield Restoration(selected, partial(both.create_in_order, objects), [subject])


def merge_freezes(both: Comparison, kind: Kind, differing: Sequence[str]) -> Iterator[Outcome]:
    """Append a key's missing freezes. One whose number is free keeps its bytes, so unfreeze approvals still apply."""
    key_id = differing[0].split("/")[1]
    stored = numbered.read(both.vault, paths.freeze, [key_id])[key_id]
    known = set()
    for number, content in enumerate(stored, start=1):
        freeze = freeze_format.parse(key_id, number, content)
        known.add((freeze.reason, freeze.evidence))

    objects: dict[str, tuple[str, bytes]] = {}
    for path, content in paging.read_each(both.copy, differing):
        freeze = freeze_format.parse(key_id, kind.split(path)[1], content)
        if content in stored or (freeze.reason, freeze.evidence) in known:
            continue
        number = len(stored) + len(objects) + 1
        renumbered = freeze_format.dump(replace(freeze, number=number)) if freeze.is_readable else content
        objects[path] = (paths.freeze(key_id, number), renumbered)
    yield Restoration(list(objects), partial(both.create_in_order, objects.values()), [key_id])


def _has_diverged(both: Comparison, differing: Sequence[str]) -> bool:
    return bool(both.vault.exists(differing[:1]))


def _append(vault: Vault, kind: Kind, series: str, content: bytes) -> None:
    numbered.add(vault, kind.join, {series: lambda _number: content})
