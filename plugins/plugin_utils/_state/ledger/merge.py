# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge a copy into the vault, kind by kind in the order of the catalogue.

- Every object of the copy is in the vault afterwards, in substance, or the plan names it with a reason.
- From an untrusted copy, only the kinds with ``from_any_copy`` are restored.
- Nothing is changed or destroyed. A merge that is repeated, also after a kill, writes only what is still missing.
- Contents are read page by page, once to plan and once to write. Only the paths of the differences are kept.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import chain, groupby

from ....module_utils._base.formats import paths
from ..vault import carried, numbered, paging
from ..vault.contract import Vault
from . import kinds
from .kinds import Kind, Merge
from .merging import archive_rules, logs, note_rules, verified_rules
from .merging.comparison import Comparison, split_pages
from .merging.outcomes import Omission, Outcome, Reason, Restoration

#: A rule gets the paths at which the vaults differ: a page of single objects, or those of one series in order.
_RULES: Mapping[Merge, Callable[[Comparison, Kind, Sequence[str]], Iterator[Outcome]]] = {
    Merge.ADD: note_rules.add,
    Merge.UNION: note_rules.unite,
    Merge.LATEST: note_rules.keep_latest,
    Merge.JOURNAL: note_rules.merge_journal,
    Merge.REPEAT: note_rules.name_unfinished,
    Merge.LOCAL: note_rules.name_local,
    Merge.CIPHERTEXT: archive_rules.merge_ciphertexts,
    Merge.DEPOSIT_INDEX: archive_rules.merge_deposit_index,
    Merge.DESTRUCTION: verified_rules.merge_destructions,
    Merge.FREEZE: note_rules.merge_freezes,
    Merge.HOLD: verified_rules.merge_holds,
    Merge.HOST_STATE: note_rules.merge_host_states,
    Merge.LOCATIONS: note_rules.merge_locations,
    Merge.LOG: logs.merge_events,
    Merge.OWNER_STATE: note_rules.merge_owner_states,
    Merge.RETIREMENT: archive_rules.merge_retirements,
    Merge.REVISION: archive_rules.merge_revisions,
    Merge.STATEMENT: verified_rules.merge_statements,
}


@dataclass
class Plan:
    """What a merge restores and what it only names, as paths in the copy.

    Attributes:
        omitted: The kind is None for objects that this release does not know.
        incidents: A description of each note about an incident that the vault lacks.
    """

    restored: dict[Kind, list[str]] = field(default_factory=dict)
    omitted: dict[tuple[Kind | None, Reason], list[str]] = field(default_factory=dict)
    incidents: list[str] = field(default_factory=list)

    def list_restored(self, rule: Merge) -> list[str]:
        """Return the paths of the objects that this rule restores."""
        return list(chain.from_iterable(found for kind, found in self.restored.items() if kind.merge is rule))

    def list_omitted(self, reason: Reason) -> list[str]:
        """Return the paths of the objects that are not restored for this reason."""
        return list(chain.from_iterable(found for (_kind, why), found in self.omitted.items() if why is reason))


def plan(both: Comparison) -> Plan:
    """Compare the vaults. Nothing is written."""
    planned = Plan()
    for kind, outcome in _walk_outcomes(both, kinds.KINDS):
        if isinstance(outcome, Omission):
            planned.omitted.setdefault((kind, outcome.reason), []).extend(outcome.paths)
            continue
        if kind.is_incident:
            planned.incidents += [f"{kind.noun} {subject}" for subject in outcome.subjects]
        if both.is_trusted or kind.from_any_copy:
            planned.restored.setdefault(kind, []).extend(outcome.paths)
        else:
            planned.omitted.setdefault((kind, Reason.UNTRUSTED), []).extend(outcome.paths)

    for path in _walk_unknown(both):
        reason = Reason.REJECTED if path.startswith(carried.AGENTS_PREFIXES) else Reason.UNKNOWN
        planned.omitted.setdefault((None, reason), []).append(path)
    return planned


def restore(both: Comparison, planned: Plan) -> None:
    """Write what the plan restores."""
    for _kind, outcome in _walk_outcomes(both, planned.restored):
        if isinstance(outcome, Restoration):
            outcome.write()


def _walk_outcomes(both: Comparison, selected: Iterable[Kind]) -> Iterator[tuple[Kind, Outcome]]:
    for kind in selected:
        for outcome in _apply_rule(both, kind):
            if outcome.paths:
                yield kind, outcome


def _apply_rule(both: Comparison, kind: Kind) -> Iterator[Outcome]:
    rule = _RULES[kind.merge]
    if kind.merge is Merge.LOG:  # a hash chain is compared without reading all of it
        yield from rule(both, kind, [paths.event(number) for number in logs.find_diverged(both.copy, both.vault)])
    elif kind.is_series:
        for series, group in groupby(both.walk_differences(kind), key=lambda path: kind.split(path)[0]):
            differing = sorted(group, key=kind.split)
            readable = _list_readable(both.copy, kind, series, differing)
            if readable:
                yield from rule(both, kind, readable)
            yield Omission(differing[len(readable) :], Reason.UNKNOWN)
    else:
        for page in split_pages(both.walk_differences(kind)):
            yield from rule(both, kind, page)


def _list_readable(copy: Vault, kind: Kind, series: str, differing: list[str]) -> list[str]:
    """Return the paths before the first gap in the copy's series. Only statements are read after a gap."""
    if kind.merge is Merge.STATEMENT:
        return differing
    last = sum(1 for _object in numbered.walk(copy, partial(kind.join, series)))
    return [path for path in differing if kind.split(path)[1] <= last]


def _walk_unknown(both: Comparison) -> Iterator[str]:
    """Yield the paths without a kind that only the copy has."""
    for prefix in paths.PREFIXES:
        unknown = (path for path in paging.walk_paths(both.copy, f"{prefix}/") if kinds.find(path) is None)
        for page in split_pages(unknown):
            yield from sorted(both.copy.exists(page) - both.vault.exists(page))
