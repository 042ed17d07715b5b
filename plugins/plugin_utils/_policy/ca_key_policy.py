# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the key of a file or token CA with the policy before it signs a certificate.

A violation refuses only an item's first certificate, and only if the user wrote the rule and enforces it.
Every other violation is a warning: a refused renewal would stop a service, and the rules of profiles were not chosen
with this key in mind. Revocations and CRLs never come here. The audit checks the key's age and the CA's own
certificate.
"""

from __future__ import annotations

from dataclasses import replace

from ...module_utils._base.messages import Message
from ...module_utils._protocol.signed_certificates import CaKeyFacts
from . import key_storage, policy_enforcement, policy_evaluation, policy_loading
from .policy_rules import Policy, Violation

_USAGE = "certificate_signing"


def check_ca_key(option: object, name: str, location: str, facts: CaKeyFacts, is_first: bool) -> list[Message]:
    """Return a message for each rule that a CA's key violates, or raise PolicyRefused.

    Args:
        option: The value of the option ``policy``.
        name: The CA's name in messages.
        location: The path or URI of its key.
        is_first: Whether it is to sign an item's first certificate.
    """
    policy = policy_loading.load_policy(option)
    violations = policy_evaluation.evaluate_algorithm(policy, _USAGE, facts["algorithm"])
    violations += key_storage.evaluate(policy, _USAGE, location, facts["file"])

    binding = [
        replace(violation, remedy=f"{violation.remedy}, or set enforce: false for this rule until then")
        for violation in violations
        if _is_binding(policy, violation)
    ]
    if is_first:
        policy_enforcement.refuse_violations((name, violation) for violation in binding)
    advisory = [violation for violation in violations if not _is_binding(policy, violation)]
    return [
        *(Message("ca-key-violates-policy", *violation.explain(name), place=location) for violation in binding),
        *(Message("ca-violates-advisory-rule", *violation.explain(name), place=location) for violation in advisory),
    ]


def _is_binding(policy: Policy, violation: Violation) -> bool:
    """Return whether the user wrote the violated rule, and enforces it."""
    rule = policy.get_rules(_USAGE)[violation.rule.rpartition(".")[2]]
    return rule.enforced and not rule.is_inherited
