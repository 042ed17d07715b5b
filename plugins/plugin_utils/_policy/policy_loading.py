# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reads policies: a user's document, and the profile that it extends, become one frozen ``Policy``.

Rule 1 stands above every policy: ``archive`` of a usage that signs is ``never``. The schema takes no other value, and
every policy that is read here has it, even where no document says so.

Rules are replaced one by one, whole. Within a document those of ``all_usages`` come before those of a usage, so a
policy's own ``all_usages`` also replaces what its profile says of single usages. A null lifts an inherited rule.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Any, cast

import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import PolicyError
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import USAGES
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_schema
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy, Rule

PROFILES = ("default", "nist-sp800-57", "cnsa-2.0", "cabf-smime")

_FOLDER = Path(__file__).with_name("profiles")
_SIGNING = ("signature", "certificate_signing", "authentication")

#: Severity of what breaks a rule that names none.
_SEVERITY = {
    "algorithms": "high",
    "deprecated_algorithms": "low",
    "protection": "high",
    "archive": "high",
    "minimum_threshold": "high",
    "maximum_mode": "high",
}
_NEVER_ENFORCED = ("deprecated_algorithms",)

#: What set the rules of a document without a name: never the profile that it extends.
_NAMELESS = "the unnamed policy"

_RULE_1 = Rule(
    name="archive",
    value="never",
    source="keyops.lifecycle, rule 1 (a signing key is never archived)",
    severity="critical",
    enforced=True,
    origin="keyops.lifecycle",
)


def load_policy(value: object, option: str = "policy") -> Policy:
    """The policy that a document is, with all that it extends.

    Args:
        value: the document, a dictionary; or the name of a built-in profile.
        option: name of the option, for messages.

    Raises:
        PolicyError: lists every mistake with its place.
    """
    if isinstance(value, str):
        if _is_path(value):
            raise PolicyError(_explain_not_read(value, option))
        value = {"extends": value}
    mistakes = policy_schema.find_mistakes(value)
    if mistakes:
        raise PolicyError(_list_mistakes(option, mistakes))
    return _resolve(cast("Mapping[str, Any]", value))  # the schema has seen that it is a dictionary


def _is_path(text: str) -> bool:
    return text not in PROFILES and ("/" in text or text.endswith((".yml", ".yaml", ".json")))


def _explain_not_read(path: str, option: str) -> str:
    """The message for a path. Ansible reads files: it knows relative paths, Ansible Vault and templates."""
    profiles = ", ".join(PROFILES)
    return (
        f"{option}: give a dictionary, or the name of a built-in profile ({profiles}); a policy in a file is given as "
        f"\"{{{{ lookup('file', {path!r}) | from_yaml }}}}\""
    )


def _list_mistakes(option: str, mistakes: list[policy_schema.Mistake]) -> str:
    listed = "; ".join(f"{option}{'.' if place else ''}{place}: {text}" for place, text in mistakes)
    return f"{len(mistakes)} errors: {listed}" if mistakes[1:] else listed


@cache
def load_profile(name: str) -> Policy:
    """A built-in profile. Its document is not checked again: the tests do that."""
    return _resolve(read_profile(name))


def read_profile(name: str) -> dict[str, Any]:
    """The document of a built-in profile, as it is written."""
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
    return yaml.load((_FOLDER / f"{name}.yml").read_text("utf-8"), Loader=loader)  # noqa: S506  # both are safe loaders


def _resolve(document: Mapping[str, Any]) -> Policy:
    base = load_profile(document["extends"]) if "extends" in document else None
    name = str(document.get("name") or _NAMELESS)
    own = list(_read_own_rules(document, name))
    rules = {usage: dict(base.rules[usage]) if base else {} for usage in (None, *USAGES)}
    for usage, rule_name, rule in own:
        if rule is None:
            rules[usage].pop(rule_name, None)
        else:
            rules[usage][rule_name] = rule
    for usage in _SIGNING:
        rules[usage].setdefault("archive", _RULE_1)
    full_name = document.get("name") or (f"{base.name}, with rules of its own" if base and own else base and base.name)
    origins = (*(base.origins if base else ()), *([name] if own or not base else []))
    return Policy(
        str(full_name or name),
        origins,
        MappingProxyType({usage: MappingProxyType(each) for usage, each in rules.items()}),
    )


def _read_own_rules(document: Mapping[str, Any], name: str) -> Iterator[tuple[str | None, str, Rule | None]]:
    """The rules of one document by usage, those of ``all_usages`` first."""
    default = str(document.get("source", name if name == _NAMELESS else f"policy {name}"))
    for rule_name, written in document.get("all_usages", {}).items():
        for usage in (None, *USAGES):
            yield usage, rule_name, _read_rule(rule_name, written, default, name)
    for usage, written_rules in document.get("usages", {}).items():
        for rule_name, written in written_rules.items():
            yield usage, rule_name, _read_rule(rule_name, written, default, name)


def _read_rule(name: str, written: object, source: str, origin: str) -> Rule | None:
    """A rule as it is written, a value or a dictionary; None when its value is null."""
    cited = written if isinstance(written, Mapping) else {"value": written}
    value = cited["value"]
    if value is None:
        return None
    return Rule(
        name=name,
        value=tuple(value) if isinstance(value, list) else value,
        source=str(cited.get("source", source)),
        severity=str(cited.get("severity", _SEVERITY.get(name, "medium"))),
        enforced=bool(cited.get("enforce", True)) and name not in _NEVER_ENFORCED,
        origin=origin,
        note=str(cited.get("note", "")),
    )
