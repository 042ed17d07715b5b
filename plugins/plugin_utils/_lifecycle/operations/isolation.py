# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run an operation for a list of keys, so that one key's problem does not block the others.

Operations check all keys before they change any, and fail as a whole. Their steps can be repeated, so a failed list
is split until the keys with a problem are known. That costs further calls only in a run that fails anyway. A mistake
such as one file for two keys appears only while both are in the list, so the remaining keys are last run together.

After a token's error the list is split by store. The run does not repeat a rejected PIN (_ansible/run_logins.py).
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial, reduce
from typing import Any

from ....module_utils._base import errors as error_classes
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.failures import Failure
from ..._ansible.host_reply import HostFailed
from ..._ansible.outcomes import ErrorClasses, Outcome

#: An item of any module's option ``keys``.

#: The errors that no key can escape.
HOST_WIDE: ErrorClasses = (
    error_classes.VaultError,
    error_classes.HostRefused,
    error_classes.MissingLibrary,
    error_classes.AnsibleNotKnown,
    error_classes.DigestMismatch,
    error_classes.PolicyError,
)
#: The errors that concern all keys of one token, and no other key.
_TOKEN_WIDE: ErrorClasses = (error_classes.WrongPin, error_classes.TokenMissing, error_classes.TokenLibraryError)


@dataclass(frozen=True)
class Isolated[OutcomeT: Outcome[Any]]:
    """The outcome of one operation for a list of keys, with the keys that its failure is about.

    Attributes:
        outcome: Combined from all attempts.
        errors: By key reference, the problem of each key that has failed.
        is_fatal: The failure is not that of a key, so the task must stop.
    """

    outcome: OutcomeT
    errors: dict[str, ErrorRow] = field(default_factory=dict)
    is_fatal: bool = False


def run_isolated[OutcomeT: Outcome[Any], ItemT: Mapping[str, Any]](
    kind: type[OutcomeT],
    items: Sequence[ItemT],
    work: Callable[[Sequence[ItemT]], OutcomeT],
    fatal: ErrorClasses = HOST_WIDE,
    unsplit: ErrorClasses = (),
) -> Isolated[OutcomeT]:
    """Call ``work`` for the items, and again for parts of them if it fails. Without items, it is skipped.

    Args:
        kind: The class of its outcome.
        fatal: The errors that stop all keys. So does a failure without an error class, such as a killed module's.
        unsplit: The errors that may be a conflict between items, which a part of the list would act on unnoticed.
            They fail the keys that they name, or else all.
    """
    if not items:
        return Isolated(kind(is_skipped=True))
    attempts = []
    failures: list[Failure] = []
    errors: dict[str, ErrorRow] = {}
    was_split = False
    batches = [list(items)]
    while batches:
        batch = [item for item in batches.pop() if item["key"] not in errors]
        if not batch:
            continue
        outcome = kind.attempt(partial(work, batch))
        attempts.append(outcome)
        failure = outcome.failure
        if failure is None:
            continue
        if _is_fatal(failure, fatal):
            return Isolated(_combine(attempts, [failure, *failures]), errors, is_fatal=True)

        blamed = _blame(outcome, failure, batch)
        if not blamed and failure.is_any_of(*unsplit):
            blamed = dict.fromkeys(_select_named(failure, batch), failure.build_row())
        if not blamed:
            batches += reversed(_split(failure, batch))
            was_split = True
            continue
        errors = {**blamed, **errors}
        failures.append(failure)
        if not outcome.lost_keys:  # an operation finishes the other keys before it reports a lost one
            batches.append(batch)

    remaining = [item for item in items if item["key"] not in errors]
    if was_split and len(remaining) > 1:
        together = kind.attempt(partial(work, remaining)) if errors else attempts[0]
        conflict = together.failure
        if conflict and conflict.is_any_of(error_classes.OptionError):
            errors.update(dict.fromkeys([item["key"] for item in remaining], conflict.build_row()))
            failures.append(conflict)
    return Isolated(_combine(attempts, failures), errors)


def run_by_store[OutcomeT: Outcome[Any], ItemT: Mapping[str, Any]](
    kind: type[OutcomeT], items: Sequence[ItemT], work: Callable[[Sequence[ItemT]], OutcomeT]
) -> OutcomeT:
    """Call ``work`` for the items, and again for those of each store if a token fails. Other errors stop all keys.

    Raises:
        HostFailed: The result has the work on all stores.
    """
    stores = _group_by_store(items)
    try:
        return work(items)
    except HostFailed as error:
        if len(stores) == 1 or not Failure.of_error(error).is_any_of(error_classes.TokenError):
            raise

    attempts = [kind.attempt(partial(work, store)) for store in stores]
    outcome = _combine(attempts, [attempt.failure for attempt in attempts if attempt.failure])
    if outcome.failure:
        raise HostFailed(outcome.build_result())
    return outcome


def _group_by_store[ItemT: Mapping[str, Any]](items: Sequence[ItemT]) -> list[list[ItemT]]:
    """Return the items of each token and PIN, and those of all stores without a PIN."""
    groups: dict[object, list[ItemT]] = {}
    for item in items:
        location = KeyLocation.parse(item["key"])
        has_pin = location.capabilities.unlocked_by == "pin"
        store = (location.kind.locate_store(location.text), item.get("pin")) if has_pin else None
        groups.setdefault(store, []).append(item)
    return list(groups.values())


def _split[ItemT: Mapping[str, Any]](failure: Failure, batch: list[ItemT]) -> list[list[ItemT]]:
    """Return the parts in which a batch is repeated after this failure."""
    stores = _group_by_store(batch)
    if len(stores) > 1 and failure.is_any_of(error_classes.TokenError):
        return stores
    middle = len(batch) // 2
    return [batch[:middle], batch[middle:]]


def _is_fatal(failure: Failure, fatal: ErrorClasses) -> bool:
    """Return whether a failure stops all keys. A library that lacks one algorithm still serves the others."""
    if failure.is_any_of(error_classes.AlgorithmUnavailable):
        return False
    return not failure.error_class or failure.is_any_of(*fatal)


def _blame[ItemT: Mapping[str, Any]](
    outcome: Outcome[Any], failure: Failure, batch: Sequence[ItemT]
) -> dict[str, ErrorRow]:
    """Return the keys that an outcome's failure is known to be about; none if the batch must be split to tell."""
    error = failure.build_row()
    if outcome.lost_keys:
        return dict.fromkeys(outcome.lost_keys, error)
    if failure.is_any_of(*_TOKEN_WIDE) and len(_group_by_store(batch)) == 1:
        return dict.fromkeys([item["key"] for item in batch], error)
    if len(batch) == 1:
        return {batch[0]["key"]: error}

    keys = {item["key"] for item in batch}
    refusals = {}
    for row in outcome.rows:
        if row.get("refusal") and row["key"] in keys:
            refusals[row["key"]] = row["refusal"]
    return refusals


def _select_named(failure: Failure, batch: Sequence[Mapping[str, Any]]) -> list[str]:
    """Return the keys that a failure names, with those in the same files; all keys if it names none."""
    files = {item["key"]: os.path.normpath(KeyLocation.parse(item["key"]).file or item["key"]) for item in batch}
    named = {file for key, file in files.items() if re.search(rf"{re.escape(key)}(?![\w-]|\.\w)", failure.message)}
    return [key for key, file in files.items() if file in named or not named]


def _combine[OutcomeT: Outcome[Any]](attempts: Sequence[OutcomeT], failures: Sequence[Failure]) -> OutcomeT:
    """Return one outcome for all attempts. Only ``failures`` count; the other failed ones were repeated in parts."""
    if len(attempts) == 1:
        return attempts[0]
    merged = reduce(lambda earlier, later: earlier.merge(later), attempts)
    return replace(merged, failure=Failure.join(failures))
