# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the inventory's changes of recovery groups against the policy of each archived key's host."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.formats.record import Record, RecordedGroup
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ....module_utils._protocol.common import GroupOption
from ..._state.ledger.records import ValidRevisions

#: Returns the policy of a host's keys as the user wrote it, or None.
FindPolicy = Callable[[str], object]


@dataclass
class Verdict:
    """The messages about the rules that changes of recovery groups violate.

    Attributes:
        refusals: By the name of a group that must not be changed, the violations of enforced rules.
        advice: The violations of the other rules.
    """

    refusals: dict[str, list[str]] = field(default_factory=dict)
    advice: list[Message] = field(default_factory=list)

    def explain_refusal(self, group: str) -> str:
        """Return the message for a group that must not be changed."""
        return f"The policy refuses the change of the group {group}: {'. '.join(self.refusals[group])}."


def evaluate(
    find_policy: FindPolicy, groups: Sequence[RecoveryGroup], options: Sequence[GroupOption], in_use: ValidRevisions
) -> Verdict:
    """Evaluate each of the inventory's groups that differs from the group of its name in a current revision.

    Args:
        groups: The inventory's groups, which are parsed from ``options``.

    Raises:
        PolicyError: The policy of a key whose group changes is invalid.
    """
    verdict = Verdict()
    for group, option in zip(groups, options):
        for host, usage, old in _find_changed(group, in_use):
            policy = find_policy(host)
            if policy is not None:
                _add_violations(verdict, policy, usage, old, group, option)
    return verdict


def _find_changed(group: RecoveryGroup, in_use: ValidRevisions) -> list[tuple[str, str, RecordedGroup]]:
    """Return each combination of a host, a key usage and an earlier form of the group, once."""
    desired = _get_membership(group)
    changed = {}
    for revisions in in_use.values():
        for revision, old in _list_groups(revisions, group.name):
            membership = _get_membership(old)
            if membership != desired:
                changed[revision.host, revision.usage, membership] = (revision.host, revision.usage, old)
    return list(changed.values())


def _list_groups(revisions: Iterable[Record], name: str) -> list[tuple[Record, RecordedGroup]]:
    """Return the revisions that have a group of this name, each with that group."""
    found = []
    for revision in revisions:
        found += [(revision, group) for group in revision.groups if group.name == name]
    return found


def _get_membership(group: RecoveryGroup | RecordedGroup) -> tuple[int, frozenset[str]]:
    """Return a group's threshold and the IDs of its agents."""
    return group.threshold, frozenset(agent.agent_id for agent in group.agents)


def _add_violations(
    verdict: Verdict, policy: object, usage: str, old: RecordedGroup, group: RecoveryGroup, option: GroupOption
) -> None:
    """Add the messages about one change under one policy to the verdict."""
    # Imported here, which saves a play without a policy about 50 ms per run.
    from ..._policy import group_changes, policy_loading

    for violation in group_changes.evaluate(policy_loading.load_policy(policy), usage, old, group, option):
        if not violation.enforced:
            cause = violation.describe()
            verdict.advice.append(Message("group-change-against-policy", cause, Remedy(violation.remedy)))
        elif violation.message() not in verdict.refusals.setdefault(group.name, []):
            verdict.refusals[group.name].append(violation.message())
