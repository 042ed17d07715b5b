# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate a change of a recovery group against the policies of the keys that the group protects.

Only a violation that the change causes or worsens is enforced: a lower threshold, fewer agents, or a new agent without
a sufficient post-quantum key. Any other is a warning, so that a departed or lost agent can always be replaced.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from ...module_utils._base.formats.record import RecordedGroup
from ...module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ...module_utils._protocol.common import GroupOption
from . import policy_evaluation
from .policy_rules import Policy, Violation


def evaluate(
    policy: Policy, usage: str, old: RecordedGroup, new: RecoveryGroup, option: GroupOption
) -> list[Violation]:
    """Return the violations of the group ``new``, which is parsed from ``option`` and is to replace ``old``."""
    violations = []
    size = (new.name, new.threshold, len(new.agents))
    for violation in policy_evaluation.evaluate_recovery_groups(policy, usage, [size]):
        if violation.rule.endswith(".minimum_threshold"):
            violations += _enforce_if(new.threshold < old.threshold, [violation])
        elif violation.rule.endswith(".minimum_agents"):
            violations += _enforce_if(len(new.agents) < len(old.agents), [violation])
    return violations + _evaluate_layer(policy, usage, old, new, option)


def _evaluate_layer(
    policy: Policy, usage: str, old: RecordedGroup, new: RecoveryGroup, option: GroupOption
) -> list[Violation]:
    """Return the violations of the rules on the agents' post-quantum keys."""
    old_ids = {agent.agent_id for agent in old.agents}
    violations = []
    classical_ids = set()
    for agent, agent_option in zip(new.agents, option["agents"]):
        if not agent_option.get("post_quantum_certificate"):
            classical_ids.add(agent.agent_id)
        weak_key = policy_evaluation.evaluate_layer_algorithm(policy, usage, [{"agents": [agent_option]}])
        violations += _enforce_if(agent.agent_id not in old_ids, weak_key)

    is_weaker = new.threshold < old.threshold or not classical_ids <= old_ids
    classical_quorum = policy_evaluation.evaluate_post_quantum_layer(
        policy, usage, [(new.name, new.threshold, len(classical_ids))]
    )
    return violations + _enforce_if(is_weaker, classical_quorum)


def _enforce_if(is_caused_by_change: bool, violations: Iterable[Violation]) -> list[Violation]:
    """Return the violations, as warnings unless the change causes them."""
    return [replace(violation, enforced=violation.enforced and is_caused_by_change) for violation in violations]
