# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the entries of ``keyops_people_keys`` against the policy, before any key is generated."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.messages import Message
from ....module_utils._pki.usage import usages
from ....module_utils._protocol import csr, private_key
from ..._policy import policy_enforcement, policy_evaluation, policy_loading
from ..._policy.policy_rules import Policy, Violation


@dataclass(frozen=True)
class Sample:
    """An entry's item for a sample person, as the modules private_key and csr have validated it."""

    key: private_key.KeyItem
    request: csr.KeyItem


def check(option: object, samples: Mapping[str, Sample]) -> list[Message]:
    """Return messages, or raise PolicyRefused with all violations of enforced rules.

    Args:
        option: The value of ``keyops_policy``; empty if no policy applies.
        samples: By the label of each entry, a validated item of it that names its algorithm.
    """
    if not option:
        return []
    policy = policy_loading.load_policy(option)
    violations: policy_enforcement.LocatedViolations = []
    for label, sample in samples.items():
        violations += [(label, violation) for violation in _evaluate(policy, sample)]
    return policy_enforcement.refuse_violations(violations)


def _evaluate(policy: Policy, sample: Sample) -> Iterator[Violation]:
    usage = str(sample.key["usage"])
    key_usage = usages.list_key_usage_bits(usage, str(sample.key["algorithm"]))
    yield from policy_enforcement.evaluate_key_options(policy, sample.key)
    yield from policy_evaluation.evaluate_certificate(
        policy, usage, key_usage=key_usage, extended_key_usage=sample.request["extended_key_usage"]
    )
    yield from policy_evaluation.evaluate_delivery(policy, usage)
    if usage not in SIGNING:
        yield from policy_evaluation.evaluate_archive(policy, usage, archived=True)
