# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fleet's key policy, which changes over time."""

from __future__ import annotations

from dataclasses import dataclass

from simulation.people import ESCROW_GROUP

_DECRYPTION = ("key_agreement", "key_transport")


@dataclass(frozen=True)
class Rule:
    """One rule of docs/reference/policy.md, for some usages."""

    usages: tuple[str, ...]
    name: str
    value: object


#: By name, the rules that the security officer can introduce. An ordinary fleet violates each of them.
RULES = {
    "strong_tls": Rule(("authentication",), "algorithms", ["ec-p384", "ml-dsa-87"]),
    "strong_mail": Rule(("key_agreement",), "algorithms", ["ec-p384"]),
    "tls_on_token": Rule(("authentication",), "protection", ["token"]),
    "mail_on_token": Rule(_DECRYPTION, "protection", ["token"]),
    "ca_on_token": Rule(("certificate_signing",), "protection", ["token"]),
    "encrypted_mail": Rule(_DECRYPTION, "encrypted_file", "required"),
    "short_tls": Rule(("authentication",), "certificate_max_validity", "47d"),
    "three_agents": Rule(_DECRYPTION, "minimum_threshold", 3),
    "escrow": Rule(_DECRYPTION, "required_recovery_groups", [ESCROW_GROUP]),
    "no_export": Rule(_DECRYPTION, "export", "never"),
}


class Policy:
    """The rules that are in force.

    Attributes:
        rules: By its name in ``RULES``, whether each is enforced. The others only warn.
        allows_delivery_of_signing_keys: Whether any policy also has the rule that ``people`` needs for them.
    """

    def __init__(self) -> None:
        """Start without a rule."""
        self.rules: dict[str, bool] = {}
        self.allows_delivery_of_signing_keys = False

    def build_variables(self) -> dict:
        """Return the variable ``keyops_policy``, or nothing if there is no rule."""
        usages: dict[str, dict] = {}
        for name, is_enforced in self.rules.items():
            rule = RULES[name]
            for usage in rule.usages:
                usages.setdefault(usage, {})[rule.name] = {"value": rule.value, "enforce": is_enforced}
        if usages and self.allows_delivery_of_signing_keys:
            usages["signature"] = {"export": "once"}
        return {"keyops_policy": {"usages": usages}} if usages else {}

    def list_enforced(self) -> list[Rule]:
        """Return the enforced rules."""
        return [RULES[name] for name, is_enforced in self.rules.items() if is_enforced]

    def find_enforced(self, usage: str, name: str) -> object:
        """Return the value of an enforced rule for a usage, or None."""
        for rule in self.list_enforced():
            if rule.name == name and usage in rule.usages:
                return rule.value
        return None
