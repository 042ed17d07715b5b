# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define a loaded policy, its rules and their violations. All are immutable.

A policy is used in three steps:

1. ``load_policy`` returns the policy, or raises PolicyError with every error in its document.
2. A function such as ``evaluate_algorithm`` returns a tuple of ``Violation``, from which the audit builds findings.
3. ``refuse_violations`` raises PolicyRefused if a violated rule is enforced.

``policy_loading`` and ``policy_evaluation`` do not depend on tasks. If a usage is None or ``conflict``, the rules of
``all_usages`` apply.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._base.remedies import Remedy


@dataclass(frozen=True)
class Rule:
    """One rule of a policy.

    Attributes:
        name: The rule's name in policy.schema.json, such as ``algorithms``.
        section: Where its document has it: ``all_usages``, or for example ``usages.signature``.
        value: A string, a number or a tuple of strings.
        source: The basis of the rule: a standard and its section, or a team's own policy. Empty if there is none.
        severity: The severity of the audit's finding if the rule is violated.
        enforced: Whether modules reject a violation. Otherwise they warn.
        origin: The name of the profile or policy that set the rule. Empty if the policy has no name.
        note: An explanation for readers, or an empty string.
        is_inherited: Whether it comes from a built-in profile, and not from the user's document.
    """

    name: str
    section: str
    value: Any
    source: str
    severity: str
    enforced: bool
    origin: str
    note: str = ""
    is_inherited: bool = False

    @property
    def path(self) -> str:
        """The rule's path in the document that set it, such as ``all_usages.algorithms``."""
        return f"{self.section}.{self.name}"

    def cite(self) -> str:
        """Return the rule with its value, origin and source, for a message."""
        return _cite(self.path, str(self.value), self.origin, self.source)


@dataclass(frozen=True)
class Policy:
    """A policy, including the rules that it inherits.

    Attributes:
        name: The policy's own name, or else that of the profile it extends, with a suffix if it adds rules.
        origins: The names of the profiles that contribute rules, the most basic first, followed by its own name.
        rules: The rules by usage and name. Those under None apply to keys whose usage is unknown.
    """

    name: str
    origins: tuple[str, ...]
    rules: Mapping[str | None, Mapping[str, Rule]] = field(repr=False)

    def get_rules(self, usage: str | None) -> Mapping[str, Rule]:
        """Return the rules for keys of one usage, by rule name.

        If the usage is unknown (None) or ambiguous (``conflict``), return the rules that apply to every key.
        """
        return self.rules.get(usage, self.rules[None])


@dataclass(frozen=True)
class Violation:
    """The violation of one rule. It contains only public facts.

    Attributes:
        rule: The rule's path in the document that set it, such as ``all_usages.algorithms``.
        usage_rule: The rule's path below the key's usage, wherever it was set. It is part of a finding's fingerprint.
        allowed: A description of what the rule allows.
        text: The problem, as one sentence without a full stop. It is part of a finding's fingerprint, so a change of
            wording would invalidate acceptances that refer to the fingerprint.
        source, severity, enforced, origin: The rule's values of the same names.
        remedy: The advice for the user, as one sentence without a full stop.
    """

    rule: str
    usage_rule: str
    allowed: str
    text: str
    source: str
    severity: str
    remedy: str
    enforced: bool
    origin: str

    def message(self) -> str:
        """Return the problem, the violated rule and the remedy in one line."""
        return f"{self.describe()}; {self.remedy}"

    def explain(self, subject: str) -> tuple[str, Remedy]:
        """Return the cause and the remedy of a message about the key, CA or option that violates the rule."""
        return f"{subject}: {self.describe()}", Remedy(self.remedy)

    def describe(self) -> str:
        """Return the problem and the violated rule."""
        return f"{self.text} ({_cite(self.rule, self.allowed, self.origin, self.source)})"

    def describe_rule(self) -> str:
        """Return the violated rule as a sentence for an audit finding, without a full stop."""
        return f"Rule {self.rule}: {self.allowed}{describe_source(self.source)}"


def _cite(path: str, value: str, origin: str, source: str) -> str:
    """Return a rule's path and value for a message, with its origin and source if it has them."""
    parts = [f"rule {path}: {value}"]
    if origin:
        parts.append(f"set by {origin}")
    if source:
        parts.append(f"source: {source}")
    return "; ".join(parts)


def describe_source(source: str) -> str:
    """Return a rule's source in parentheses, to append to a sentence; "" if it has none."""
    return f" (source: {source})" if source else ""
