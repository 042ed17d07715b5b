# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The first step of the role apply with ``keyops_apply_recover``: complete the recovery requests for the call's items.

1. Find the keys that the host's open requests restore to these items (_lifecycle/declaration/own_requests.py).
2. Recover them, request by request, with the options of their items. One request's failure stops no other.

A requested key that is still missing is withheld from the rest of the call. Otherwise it would be reported as lost a
second time, or ``lost: replace`` would generate another key in its place while the agents approve.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations import spellings
from ..._ansible import validation
from ..._ansible.failures import Failure
from ..._items.declarations import Declaration
from ..._lifecycle.declaration import declared_keys, mistaken_items, module_items, own_requests
from ..._lifecycle.declaration.own_requests import InspectedKey
from ..._tasks.lost_key_info import find_requested
from ..errands import calls
from .run import Run, require_success

_DUTY = "restorer"
_ONLY = "keyops_rotate_only"
#: By option of key_recovery, the variables that say where the agents' replies are.
_REPLY_VARIABLES = {"letters_dir": "keyops_letters_dir", "agent_files": "keyops_agent_files"}


@dataclass(frozen=True)
class Attempt:
    """The outcome for one request.

    Attributes:
        keys: Those of its keys that belong to the call.
        succeeded: The IDs of the keys that the host has now, or would have without check mode.
        changed: The IDs of the keys whose files were written.
    """

    keys: Sequence[InspectedKey]
    succeeded: Collection[str] = ()
    changed: Collection[str] = ()
    failure: Failure | None = None


@dataclass
class Recovery:
    """The outcome for a call. Each key is named by the option ``key`` of its item.

    Attributes:
        restored: The IDs of the keys that were written, or would be without check mode.
        withheld: The requested keys that are still missing. In check mode, these include the restored ones.
    """

    restored: dict[str, str] = field(default_factory=dict)
    withheld: set[str] = field(default_factory=set)
    failures: list[Failure] = field(default_factory=list)


def select(declared: Sequence[Declaration], only: object) -> list[Declaration]:
    """Return the items that ``keyops_rotate_only`` selects, or all if it is empty. It selects no pattern."""
    options, _warnings = validation.read({_ONLY: {"type": "list", "elements": "str"}}, {_ONLY: only})
    if not options[_ONLY]:
        return list(declared)
    items = [item for item in declared if item.has_key and not item.pattern]
    selected = {spellings.choose(text, [item.key for item in items]) for text in options[_ONLY]}
    return [item for item in items if item.key in selected]


def complete(run: Run, declared: Sequence[Declaration], issuer: object, groups: list[Any] | None) -> Recovery:
    """Recover the approved keys of these items.

    Args:
        issuer: The default issuer. A key with an issuer also gets its certificate back.
        groups: The current recovery groups.

    Raises:
        Stopped: The requests cannot be read, so it is unknown which keys must not be replaced.
    """
    # A signing key is never archived, so a call that has only those needs no login for recoveries.
    archivable = [item for item in declared if item.is_present and item.usage in (None, *NONSIGNING)]

    def select_inspected(some: Sequence[Declaration]) -> list[declared_keys.ModuleItem]:
        declared_keys.select(some, "key_recovery", issuer, False)
        selected = declared_keys.select(some, "lost_key_info", None, False)
        module_items.check("lost_key_info", selected)
        return selected

    separated = mistaken_items.separate(archivable, select_inspected, issuer)  # applied_keys fails the other items
    archivable = list(separated.usable)
    if not archivable:
        return Recovery()
    inspected = calls.KeysOptions(keys=separated.converted)
    found = require_success(run.call(calls.FIND_REQUESTED, inspected, _DUTY, entry=find_requested))  # 1

    keys_by_request: dict[str, list[InspectedKey]] = {}
    for key in found["requested"]:
        keys_by_request.setdefault(key["request_id"], []).append(key)
    patterns = [item.options for item in archivable if item.pattern]
    items = own_requests.Items([*declared_keys.select(archivable, "key_recovery", issuer, False), *patterns])
    # Only a key that enters a token through memory is sealed again. No other recovery may depend on the groups.
    current_groups = groups if any(item.allows_memory for item in archivable) else None
    attempts = [_recover(run, keys, items, current_groups or []) for keys in keys_by_request.values()]  # 2
    return summarize(attempts, items, {item.key for item in archivable}, run.play.check_mode)


def _recover(run: Run, keys: Sequence[InspectedKey], items: own_requests.Items, groups: list[Any]) -> Attempt:
    """Recover these keys of one request."""
    options = calls.ItemRecoveryOptions(
        request_id=keys[0]["request_id"],
        keys=[{**items.find_options(key["key"]), "key_id": key["key_id"], "key": key["key"]} for key in keys],
        recovery_groups=groups,
        letters=True,
        _reads_policy=True,
        _creates_directories=True,
        _listed_keys=[items.find_owning(key["key"])["key"] for key in keys],
        _listed_patterns=items.encode_patterns(),
    )
    reply_locations = run.read_options(_REPLY_VARIABLES, optional=_REPLY_VARIABLES.values())
    result = run.call(calls.RECOVER_ITEMS, options, _DUTY, reply_locations)
    rows = [row for row in result.values.get("results", []) if not row["refusal"]]
    changed = [row["key_id"] for row in rows if row["changed"]]
    attempt = Attempt(keys, [row["key_id"] for row in rows], changed, result.failure)
    for line in describe_recovered(attempt, run.play.host, run.play.check_mode):
        run.show(line)
    return attempt


def describe_recovered(attempt: Attempt, host: str, check_mode: bool) -> list[str]:
    """Return a line for each key that was written. A user's own play has no summary that would name them."""
    outcome = "would be recovered" if check_mode else "was recovered"
    written = [key for key in attempt.keys if key["key_id"] in attempt.changed]
    return [escape_controls(f"{host}: {key['key']} {outcome} (key {key['key_id'][:16]}...)") for key in written]


def summarize(
    attempts: Sequence[Attempt], items: own_requests.Items, item_keys: Collection[str], check_mode: bool
) -> Recovery:
    """Combine the outcomes of all requests. A request's failure does not count if others have recovered its keys.

    Args:
        item_keys: The option ``key`` of each item. The match of a pattern has no item, and nothing to withhold.
    """
    succeeded = {key_id for attempt in attempts for key_id in attempt.succeeded}
    recovery = Recovery()
    for attempt in attempts:
        if failure := _describe_failure(attempt, succeeded):
            recovery.failures.append(failure)
        for key in attempt.keys:
            item_key = items.find_owning(key["key"])["key"]
            if item_key not in item_keys or not items.is_declared(key["key"]):
                continue
            if key["key_id"] in attempt.changed:
                recovery.restored[item_key] = key["key_id"]
            if not key["is_present"] and (check_mode or key["key_id"] not in succeeded):
                recovery.withheld.add(item_key)
    return recovery


def _describe_failure(attempt: Attempt, succeeded: set[str]) -> Failure | None:
    """Return a request's failure with the keys that it concerns; None if other requests have recovered them all."""
    refused = [key for key in attempt.keys if not key["is_present"] and key["key_id"] not in attempt.succeeded]
    if attempt.failure is None or not refused:
        return attempt.failure
    missing = [key["key"] for key in refused if key["key_id"] not in succeeded]
    return attempt.failure.add_context(f"Not recovered: {', '.join(missing)}") if missing else None
