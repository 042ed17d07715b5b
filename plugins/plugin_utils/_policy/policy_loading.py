# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load policies: merge a user's document and the built-in profile that it extends into one frozen ``Policy``.

Rule 1 of the collection overrides every policy: for a signing usage, ``archive`` is ``never``. The schema accepts no
other value, and every loaded policy has this rule, even if no document states it.

Each rule is replaced as a whole. Within a document, the rules of ``all_usages`` are applied before those of a usage, so
a policy's own ``all_usages`` also replaces its profile's rules for single usages. A null removes an inherited rule.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Any, cast

import yaml

from ...module_utils._base.errors import PolicyError
from ...module_utils._base.option_specs import USAGES
from . import policy_limits, policy_schema, policy_spelling
from .policy_rules import Policy, Rule

PROFILES = ("default", "nist-sp800-57", "cnsa-2.0", "cabf-smime")

_PROFILE_DIRECTORY = Path(__file__).with_name("profiles")
_SIGNING = ("signature", "certificate_signing", "authentication")

#: The severity of a violation if the rule specifies none. For the other rules it is ``medium``.
_DEFAULT_SEVERITIES = {
    "algorithms": "high",
    "deprecated_algorithms": "low",
    "protection": "high",
    "extractable": "high",
    "through_memory": "high",
    "archive": "high",
    "minimum_threshold": "high",
    "maximum_mode": "high",
}
_NEVER_ENFORCED = ("deprecated_algorithms",)

#: What the audit returns as the name of a policy that has none. Messages omit it.
_UNNAMED = "the unnamed policy"

_NEVER_ARCHIVE_RULE = Rule(
    name="archive",
    section="",
    value="never",
    source="keyops.lifecycle, rule 1 (a signing key is never archived)",
    severity="critical",
    enforced=True,
    origin="keyops.lifecycle",
    is_inherited=True,
)


def load_policy(value: object, option: str = "policy") -> Policy:
    """Validate a policy document, and return the policy, including the rules that it inherits.

    Args:
        value: The document as a dictionary, or the name of a built-in profile.
        option: The name of the option, for messages.

    Raises:
        PolicyError: The document is too large, or invalid. The message lists every error with its path.
            Also if the controller lacks jsonschema, which the exact name of a profile does not need.
    """
    if isinstance(value, str):
        if _is_path(value):
            raise PolicyError(_explain_path_unsupported(value, option))
        if value in PROFILES:
            return _build_policy({"extends": value})
        value = {"extends": value}

    policy_limits.check_size(value, option)
    document, errors = policy_spelling.normalize(value, policy_schema.read_schema())
    errors += policy_schema.find_errors(document)
    if errors:
        raise PolicyError(_format_errors(option, errors))
    return _build_policy(cast("Mapping[str, Any]", document))  # the schema accepts only a dictionary


def _is_path(text: str) -> bool:
    """Return whether a string appears to be the path of a policy file rather than the name of a profile."""
    return text not in PROFILES and ("/" in text or text.endswith((".yml", ".yaml", ".json")))


def _explain_path_unsupported(path: str, option: str) -> str:
    """Return the error message for a policy that is given as a file path.

    Reading files is left to Ansible, which handles relative paths, Ansible Vault and templates.
    """
    profiles = ", ".join(PROFILES)
    return (
        f"{option}: give a dictionary, or the name of a built-in profile ({profiles}); a policy in a file is given as "
        f"\"{{{{ lookup('file', {path!r}) | from_yaml }}}}\""
    )


def _format_errors(option: str, errors: list[policy_schema.SchemaProblem]) -> str:
    """Join the schema errors of a policy document into one message, each with its path below the option."""
    messages = []
    for path, text in errors:
        full_path = f"{option}.{path}" if path else option
        messages.append(f"{full_path}: {text}")

    joined = "; ".join(messages)
    if len(errors) > 1:
        return f"{len(errors)} errors: {joined}"
    return joined


@cache
def load_profile(name: str) -> Policy:
    """Return the built-in policy (profile) of this name. Its document is validated by the tests, not here."""
    return _build_policy(read_profile(name), is_profile=True)


def read_profile(name: str) -> dict[str, Any]:
    """Return the parsed YAML document of the built-in policy (profile) of this name."""
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    text = (_PROFILE_DIRECTORY / f"{name}.yml").read_text("utf-8")
    return yaml.load(text, Loader=loader)  # noqa: S506  # both are safe loaders


def _build_policy(document: Mapping[str, Any], is_profile: bool = False) -> Policy:
    """Build a policy by applying a valid document's rules to those of the profile that it extends, if any."""
    base = None
    if "extends" in document:
        base = load_profile(document["extends"])
    name = str(document.get("name") or _UNNAMED)
    own_rules = list(_read_own_rules(document))

    rules: dict[str | None, dict[str, Rule]] = {}
    for usage in (None, *USAGES):
        rules[usage] = dict(base.rules[usage]) if base else {}
    for usage, rule_name, rule in own_rules:
        if rule is None:
            rules[usage].pop(rule_name, None)
        else:
            rules[usage][rule_name] = replace(rule, is_inherited=True) if is_profile else rule
    for usage in _SIGNING:
        rules[usage].setdefault("archive", replace(_NEVER_ARCHIVE_RULE, section=f"usages.{usage}"))

    display_name = name
    if base and not document.get("name"):
        display_name = f"{base.name}, with rules of its own" if own_rules else base.name

    origins: list[str] = []
    if base:
        origins += base.origins
    if own_rules or not base:
        origins.append(name)

    frozen_rules = {usage: MappingProxyType(usage_rules) for usage, usage_rules in rules.items()}
    return Policy(display_name, tuple(origins), MappingProxyType(frozen_rules))


def _read_own_rules(document: Mapping[str, Any]) -> Iterator[tuple[str | None, str, Rule | None]]:
    """Yield the key usage, rule name and rule for everything that a policy document sets itself, without inheriting.

    The section ``all_usages`` comes first. The rule is None where the document removes an inherited rule. The rules
    of a document without a name have no origin: they are never attributed to the profile that it extends.
    """
    name = str(document.get("name") or "")
    fallback_source = f"policy {name}" if name else ""
    source = str(document.get("source", fallback_source))

    for rule_name, definition in document.get("all_usages", {}).items():
        for usage in (None, *USAGES):
            yield usage, rule_name, _read_rule("all_usages", rule_name, definition, source, name)
    for usage, definitions in document.get("usages", {}).items():
        for rule_name, definition in definitions.items():
            yield usage, rule_name, _read_rule(f"usages.{usage}", rule_name, definition, source, name)


def _read_rule(section: str, name: str, definition: object, default_source: str, origin: str) -> Rule | None:
    """Parse a policy rule that is written as a bare value or as a dictionary; return None if its value is null.

    Args:
        default_source: The standard or document to cite if the rule cites none.
        origin: The name of the policy that sets the rule.
    """
    members = definition if isinstance(definition, Mapping) else {"value": definition}
    value = members["value"]
    if value is None:
        return None
    if isinstance(value, list):
        value = tuple(value)

    default_severity = _DEFAULT_SEVERITIES.get(name, "medium")
    return Rule(
        name=name,
        section=section,
        value=value,
        source=str(members.get("source", default_source)),
        severity=str(members.get("severity", default_severity)),
        enforced=bool(members.get("enforce", True)) and name not in _NEVER_ENFORCED,
        origin=origin,
        note=str(members.get("note", "")),
    )
