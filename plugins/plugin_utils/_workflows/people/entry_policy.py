# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the entries of ``keyops_people_keys`` against the policy, before any key is generated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ....module_utils._base.algorithms import SIGNING
from ....module_utils._pki.usage import usages
from ....module_utils._protocol.provisioned_keys import ItemsByModule
from ..._policy import policy_enforcement, policy_evaluation, policy_loading
from ..._policy.policy_rules import Policy, Violation


def check(option: object, samples: Mapping[str, ItemsByModule]) -> list[str]:
    """Return warnings, or raise PolicyRefused with all violations of enforced rules.

    Args:
        option: The value of ``keyops_policy``; empty if no policy applies.
        samples: By the label of each entry, a validated item of it that names its algorithm.
    """
    if not option:
        return []
    policy = policy_loading.load_policy(option)
    violations: policy_enforcement.LocatedViolations = []
    for label, items in samples.items():
        violations += [(label, violation) for violation in _evaluate(policy, items)]
    return policy_enforcement.refuse_violations(violations)


def _evaluate(policy: Policy, items: ItemsByModule) -> Iterator[Violation]:
    [key] = items["private_key"]
    [request] = items["csr"]
    usage = str(key["usage"])
    key_usage = usages.list_key_usage_bits(usage, str(key["algorithm"]))
    yield from policy_enforcement.evaluate_key_options(policy, key)
    yield from policy_evaluation.evaluate_certificate(
        policy, usage, key_usage=key_usage, extended_key_usage=request["extended_key_usage"]
    )
    yield from policy_evaluation.evaluate_delivery(policy, usage)
    if usage not in SIGNING:
        yield from policy_evaluation.evaluate_archive(policy, usage, archived=True)
