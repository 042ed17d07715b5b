# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A policy in memory: frozen, every rule with its value, its source and the document that set it.

How to use it, in three lines::

    policy = load_policy(task.policy)                              # PolicyError lists every mistake with its place
    violations = judge_algorithm(policy, usage, "rsa-1024")        # a tuple of Violation: data for findings
    refuse_violations(("/etc/pki/tls.key", each) for each in violations)  # raises PolicyRefused

``policy_loading`` and ``policy_judge`` know nothing of tasks.
A usage that is None or ``conflict`` has the rules of ``all_usages``.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class Rule:
    """One rule of a policy.

    Attributes:
        name: for example ``algorithms`` (policy.schema.json has them all).
        value: a word, a number or a tuple of words.
        source: what the rule rests on: a document and its section, or a team's own policy.
        severity: as in the findings of the audit.
        enforced: whether modules reject what breaks it; otherwise they warn.
        origin: name of the profile or policy that set it.
        note: what a reader should know about it, or empty.
    """

    name: str
    value: Any
    source: str
    severity: str
    enforced: bool
    origin: str
    note: str = ""


@dataclass(frozen=True)
class Policy:
    """A policy with all that it extends.

    Attributes:
        name: its own name, or that of the profile it extends; where it adds rules to that, it says so.
        origins: names of the profiles it is made of, the first one first, then its own.
        rules: by usage, the rules by name; under None those that hold for keys whose usage is unknown.
    """

    name: str
    origins: tuple[str, ...]
    rules: Mapping[str | None, Mapping[str, Rule]] = field(repr=False)

    def rule_for(self, usage: str | None) -> Mapping[str, Rule]:
        """The rules of a usage, by name; those that hold for every key when the usage is None or ``conflict``."""
        return self.rules.get(usage, self.rules[None])


@dataclass(frozen=True)
class Violation:
    """What breaks one rule; public facts only.

    Attributes:
        rule: the rule's place in a policy, for example ``usages.key_transport.algorithms``.
        allowed: what the rule allows, for people.
        text: what is wrong, one sentence without a full stop. It is part of a finding's fingerprint: with another
            wording, acceptances by fingerprint would no longer fit.
        source, severity, enforced: of the rule.
        remedy: what to do about it, one sentence without a full stop.
        origin: name of the profile or policy that set the rule.
    """

    rule: str
    allowed: str
    text: str
    source: str
    severity: str
    remedy: str
    enforced: bool
    origin: str

    def message(self) -> str:
        """Everything in one line."""
        rule = f"rule {self.rule}: {self.allowed}; set by {self.origin}; source: {self.source}"
        return f"{self.text} ({rule}); {self.remedy}"
