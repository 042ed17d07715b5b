# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the destinations of recovered keys with the policy.

A policy never stands between a quorum and its data: nothing here raises, not even for an invalid policy. Only the
rules on storage apply. An old key keeps its algorithm, and the callers leave out disk keys.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from ...module_utils._base.errors import PolicyError
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol.key_storage import KeyFileFacts
from . import key_storage, policy_evaluation, policy_loading

_REMEDY = Remedy("the recovery goes on. Afterwards, correct the file or replace the key with one that complies")


@dataclass(frozen=True)
class Destination:
    """Where a key is recovered. ``location`` is empty for a file whose path is not chosen yet."""

    key_id: str
    usage: str
    location: str
    file: KeyFileFacts
    through_memory: bool = False


@dataclass(frozen=True)
class Outcome:
    """The violations of a recovery.

    Attributes:
        violations: By key ID, each violation with its rule, for the event. A key that complies has no entry.
        rules: The same, with only the path of each rule.
    """

    messages: list[Message]
    violations: Mapping[str, list[str]] = field(default_factory=dict)
    rules: Mapping[str, list[str]] = field(default_factory=dict)


def check_destinations(option: object, destinations: Iterable[Destination]) -> Outcome:
    """Evaluate the destinations against the option ``policy``."""
    try:
        policy = policy_loading.load_policy(option)
    except PolicyError as error:
        cause = f"the recovery is not compared with the policy, which cannot be used: {error.cause}"
        return Outcome([Message("unreadable-policy", cause, error.remedy)])

    found = []
    violations: dict[str, list[str]] = {}
    rules: dict[str, list[str]] = {}
    for destination in destinations:
        name = destination.location or f"key {destination.key_id[:16]}..."
        violated = key_storage.evaluate(policy, destination.usage, destination.location, destination.file)
        if destination.through_memory:
            violated += policy_evaluation.evaluate_through_memory(policy, destination.usage)
        for violation in violated:
            cause = f"{name} is recovered against the policy: {violation.describe()}"
            found.append(Message("recovery-violates-policy", cause, _REMEDY, destination.location, destination.key_id))
            violations.setdefault(destination.key_id, []).append(violation.describe())
            rules.setdefault(destination.key_id, []).append(violation.rule)
    return Outcome(found, violations, rules)
