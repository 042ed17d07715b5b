# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run a module's entry file for a list of keys, so that one key's problem does not block the others.

The modules check all keys before they change any, and fail as a whole. Their steps can be repeated, so a failed list
is split until the keys with a problem are known. That costs further calls only in a run that fails anyway. A mistake
such as one file for two keys appears only while both are in the list, so the remaining keys are last run together.

After a token's error the list is split by store. The run does not repeat a rejected PIN (_ansible/run_logins.py).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _errors
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ErrorRow, TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed

#: An item of any module's option ``keys``.
Item = Mapping[str, Any]
ErrorClasses = tuple[type[_errors.KeyopsError], ...]

#: The errors that no key can escape.
HOST_WIDE: ErrorClasses = (
    _errors.VaultError,
    _errors.HostRefused,
    _errors.MissingLibrary,
    _errors.AnsibleNotKnown,
    _errors.DigestMismatch,
    _errors.PolicyError,
)
#: The errors that concern all keys of one token, and no other key.
_TOKEN_WIDE: ErrorClasses = (_errors.WrongPin, _errors.TokenMissing, _errors.TokenLibraryError)


@dataclass
class IsolatedResult:
    """The outcome of one module for a list of keys.

    Attributes:
        result: The module's result, combined from all attempts.
        errors: By key reference, the problem of each key that has failed.
        is_fatal: The failure is not that of a key, so the task must stop.
    """

    result: TaskResult
    errors: dict[str, ErrorRow] = field(default_factory=dict)
    is_fatal: bool = False


@dataclass
class PassResult:
    """The outcome of several modules in one pass.

    Attributes:
        steps: Each step's result, by its name in the return values.
        errors: By key reference, the first problem of each key that has failed.
        fatal: The failed result that has stopped the pass, if any.
    """

    steps: dict[str, TaskResult] = field(default_factory=dict)
    errors: dict[str, ErrorRow] = field(default_factory=dict)
    fatal: TaskResult | None = None

    def add(self, name: str, outcome: IsolatedResult) -> None:
        """Record the outcome of a step."""
        self.steps[name] = outcome.result
        self.errors = {**outcome.errors, **self.errors}
        if outcome.is_fatal:
            self.fatal = outcome.result


def build_error_row(error: _errors.KeyopsError) -> ErrorRow:
    """Return the class and message of an error."""
    return {"class": type(error).__name__, "message": str(error)}


def build_failure(errors: Mapping[str, ErrorRow]) -> TaskResult:
    """Return the members of a failed result that names each of these keys; keys with the same message share it."""
    keys_by_message: dict[str, list[str]] = {}
    for key, error in errors.items():
        keys_by_message.setdefault(error["message"], []).append(key)

    messages = []
    for message, keys in keys_by_message.items():
        unnamed = [key for key in keys if key not in message]
        messages.append(f"{', '.join(unnamed)}: {message}" if unnamed else message)
    first_error = next(iter(errors.values()))
    return {"failed": True, "msg": ". ".join(messages), "error_class": first_error["class"]}


def capture_failure(work: Callable[[], TaskResult | None]) -> TaskResult:
    """Return the function's result, or a failed result for its error."""
    try:
        return work() or {}
    except HostFailed as error:
        return {"changed": False, **error.result}
    except _errors.KeyopsError as error:
        return {"changed": False, "failed": True, "msg": str(error), "error_class": type(error).__name__}


def has_error_class(result: TaskResult, classes: ErrorClasses) -> bool:
    """Return whether a result names one of these error classes, or a subclass."""
    error_class = getattr(_errors, str(result.get("error_class")), None)
    return isinstance(error_class, type) and issubclass(error_class, classes)


def run_isolated(
    items: Sequence[Item], work: Callable[[Sequence[Item]], TaskResult], fatal: ErrorClasses = HOST_WIDE
) -> IsolatedResult:
    """Call ``work`` for the items, and again for parts of them if it fails.

    A failure without an error class, such as that of a killed module, is fatal too.
    """
    attempts = []
    failures: list[TaskResult] = []
    errors: dict[str, ErrorRow] = {}
    was_split = False
    batches = [list(items)]
    while batches:
        batch = [item for item in batches.pop() if item["key"] not in errors]
        if not batch:
            continue
        result = capture_failure(partial(work, batch))
        attempts.append(result)
        if not result.get("failed"):
            continue
        if _is_fatal(result, fatal):
            return IsolatedResult(_combine(attempts, [result, *failures]), errors, is_fatal=True)

        blamed = _blame(result, batch)
        if not blamed:
            batches += reversed(_split(result, batch))
            was_split = True
            continue
        errors = {**blamed, **errors}
        failures.append(result)
        if "lost_keys" not in result:  # a module finishes the other keys before it reports a lost one
            batches.append(batch)

    remaining = [item for item in items if item["key"] not in errors]
    if was_split and len(remaining) > 1:
        together = capture_failure(partial(work, remaining)) if errors else attempts[0]
        if has_error_class(together, (_errors.OptionError,)):
            conflict: ErrorRow = {"class": together["error_class"], "message": str(together["msg"])}
            errors.update(dict.fromkeys([item["key"] for item in remaining], conflict))
            failures.append(together)
    return IsolatedResult(_combine(attempts, failures), errors)


def run_by_store(items: Sequence[Item], work: Callable[[Sequence[Item]], TaskResult]) -> TaskResult:
    """Call ``work`` for the items, and again for those of each store if a token fails. Other errors stop all keys.

    Raises:
        HostFailed: The result has the work on all stores.
    """
    stores = _group_by_store(items)
    try:
        return work(items)
    except HostFailed as error:
        if len(stores) == 1 or not has_error_class(error.result, (_errors.TokenError,)):
            raise

    attempts = [capture_failure(partial(work, store)) for store in stores]
    result = _combine(attempts, [attempt for attempt in attempts if attempt.get("failed")])
    if result.get("failed"):
        raise HostFailed(result)
    return result


def _group_by_store(items: Sequence[Item]) -> list[list[Item]]:
    """Return the items of each token and PIN, and those of all stores without a PIN."""
    groups: dict[object, list[Item]] = {}
    for item in items:
        location = KeyLocation.parse(item["key"])
        has_pin = location.capabilities.unlocked_by == "pin"
        store = (location.kind.locate_store(location.text), item.get("pin")) if has_pin else None
        groups.setdefault(store, []).append(item)
    return list(groups.values())


def _split(result: TaskResult, batch: list[Item]) -> list[list[Item]]:
    """Return the parts in which a batch is repeated after this failure."""
    stores = _group_by_store(batch)
    if len(stores) > 1 and has_error_class(result, (_errors.TokenError,)):
        return stores
    middle = len(batch) // 2
    return [batch[:middle], batch[middle:]]


def _is_fatal(result: TaskResult, fatal: ErrorClasses) -> bool:
    """Return whether a failure stops all keys. A library that lacks one algorithm still serves the others."""
    if has_error_class(result, (_errors.AlgorithmUnavailable,)):
        return False
    return "error_class" not in result or has_error_class(result, fatal)


def _blame(result: TaskResult, batch: Sequence[Item]) -> dict[str, ErrorRow]:
    """Return the keys that a failed result is known to be about; none if the batch must be split to tell."""
    error: ErrorRow = {"class": result["error_class"], "message": str(result.get("msg"))}
    if "lost_keys" in result:
        return dict.fromkeys(result["lost_keys"], error)
    if has_error_class(result, _TOKEN_WIDE) and len(_group_by_store(batch)) == 1:
        return dict.fromkeys([item["key"] for item in batch], error)
    if len(batch) == 1:
        return {batch[0]["key"]: error}

    keys = {item["key"] for item in batch}
    refusals = {}
    for row in result.get("results") or ():
        if row.get("refusal") and row["key"] in keys:
            refusals[row["key"]] = row["refusal"]
    return refusals


def _combine(attempts: Sequence[TaskResult], failures: Sequence[TaskResult]) -> TaskResult:
    """Return one result for all attempts. Only ``failures`` count as failed; the others were repeated in parts."""
    if len(attempts) == 1:
        return attempts[0]

    rows: dict[str, Mapping[str, Any]] = {}
    diff = []
    warnings: list[str] = []
    lost_keys = {}
    recipients = {}
    for attempt in attempts:
        for row in attempt.get("results") or ():
            if not rows.get(row["key"], {}).get("changed"):  # a later attempt finds the change already made
                rows[row["key"]] = row
        diff += [entry for entry in attempt.get("diff", ()) if entry not in diff]
        warnings += attempt.get("warnings") or ()
        lost_keys.update(attempt.get("lost_keys", {}))
        recipients.update(attempt.get("recipients", {}))

    result: TaskResult = {
        "changed": any(attempt.get("changed") for attempt in attempts),
        "results": list(rows.values()),
        "diff": diff,
        "warnings": list(dict.fromkeys(warnings)),
    }
    if recipients:
        result["recipients"] = recipients
    if lost_keys:
        result["lost_keys"] = lost_keys
    if failures:
        result["failed"] = True
        result["msg"] = ". ".join(dict.fromkeys(str(failure.get("msg")) for failure in failures))
        if "error_class" in failures[0]:
            result["error_class"] = failures[0]["error_class"]
    return result
