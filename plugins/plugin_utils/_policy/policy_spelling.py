# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert a policy document from the user's spelling (``RSA-3072``, ``2 years``) to that of policy.schema.json.

The parsers are those of all other options, and the schema says which one a rule needs. Whatever they cannot read stays
as it is. The schema validates the result, so no spelling can allow what the schema forbids.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Mapping
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.option_specs import ALGORITHMS, USAGES
from ...module_utils._pki.usage.usages import EXTENDED_KEY_USAGES
from .._ansible import validation
from .policy_schema import Schema, SchemaProblem

#: By definition in the schema, an option that takes the same values, and its argument spec.
_SIMILAR_OPTIONS: dict[str, tuple[str, dict[str, Any]]] = {
    "count": ("threshold", {"type": "int"}),
    "period": ("ahead", {"type": "str"}),
    "extended_key_usages": ("extended_key_usage", {"choices": [*EXTENDED_KEY_USAGES, "anyExtendedKeyUsage"]}),
}


def normalize(document: object, schema: Schema) -> tuple[object, list[SchemaProblem]]:
    """Return a copy of a policy document in the schema's spelling, and an error for each usage that it repeats."""
    if not isinstance(document, Mapping):
        return document, []

    normalized = dict(document)
    problems: list[SchemaProblem] = []
    for name, value in document.items():
        if name == "version":
            normalized[name] = _read_as_option(name, value, type="int")
        elif name == "extends":
            normalized[name] = _read_choice(name, value, schema["properties"][name])
        elif name == "name":
            normalized[name] = _read_name(value)
        elif name == "all_usages":
            normalized[name] = _read_rules(value, schema)
        elif name == "usages" and isinstance(value, Mapping):
            normalized[name], problems = _read_usages(value, schema)
    return normalized, problems


def _read_name(value: object) -> object:
    """Return a policy's name as text, even if YAML has read it as a number or a date."""
    if isinstance(value, (str, int, float, datetime.date)) and not isinstance(value, bool):
        return str(value).strip()
    return value


def _read_usages(usages: Mapping[object, object], schema: Schema) -> tuple[dict[object, object], list[SchemaProblem]]:
    """Return the section ``usages`` in the schema's spelling, and an error for each usage that it repeats."""
    normalized: dict[object, object] = {}
    problems = []
    for spelling, rules in usages.items():
        usage = _read_as_option("usage", spelling, choices=USAGES)
        if usage in normalized:
            problems.append((f"usages.{usage}", "occurs twice, in different spellings; merge the two sections"))
        else:
            normalized[usage] = _read_rules(rules, schema)
    return normalized, problems


def _read_rules(rules: object, schema: Schema) -> object:
    """Return the rules of one section in the schema's spelling."""
    if not isinstance(rules, Mapping):
        return rules

    normalized = dict(rules)
    for name, rule in rules.items():
        if name not in schema["$defs"]["rules"]["properties"]:
            continue
        if isinstance(rule, Mapping):
            normalized[name] = _read_cited_rule(name, rule, schema)
        else:
            normalized[name] = _read_value(name, rule, schema)
    return normalized


def _read_cited_rule(rule_name: str, members: Mapping[str, object], schema: Schema) -> dict[str, object]:
    """Return a rule that is written as a dictionary in the schema's spelling."""
    normalized = dict(members)
    for name, value in members.items():
        if name == "value":
            normalized[name] = _read_value(rule_name, value, schema)
        elif name == "severity":
            normalized[name] = _read_choice(name, value, schema["$defs"]["cited"]["properties"][name])
        elif name == "enforce":
            normalized[name] = _read_as_option(name, value, type="bool")
    return normalized


def _read_value(rule_name: str, value: object, schema: Schema) -> object:
    """Return a rule's value in the schema's spelling. For a list, it may be one item or a comma-separated string."""
    reference = schema["$defs"]["rules"]["properties"][rule_name]["else"]["$ref"]
    kind = reference.removeprefix("#/$defs/")
    definition = schema["$defs"][kind]
    if "items" not in definition:
        return _read_single(kind, value, definition)

    items = _read_as_option(kind, value, type="list")
    if not isinstance(items, list):
        return value
    return [_read_single(kind, item, definition["items"]) for item in items]


def _read_single(kind: str, value: object, definition: Schema) -> object:
    """Return one value or list item in the schema's spelling. ``kind`` is the name of its definition there."""
    if "enum" in definition:
        return _read_choice(kind, value, definition)

    normalized = value
    if kind == "algorithms" and isinstance(value, str):
        normalized = _read_algorithm(value)
    elif kind == "mode":
        normalized = _read_as_option("mode", value, type="str")
    elif kind in _SIMILAR_OPTIONS:
        option, spec = _SIMILAR_OPTIONS[kind]
        normalized = _read_as_option(option, value, **spec)

    if isinstance(normalized, str) and not re.search(definition.get("pattern", ""), normalized):
        return value  # the error quotes what the user typed
    return normalized


def _read_algorithm(text: str) -> str:
    """Return an algorithm's standard name, with its ``+`` if it has one."""
    name = text.strip().removesuffix("+")
    suffix = text.strip().removeprefix(name)
    # A policy may also name algorithms that no option offers, such as rsa-1024 and ml-kem-512.
    dashed = re.sub(r"[\s_]+", "-", name.strip().lower())
    dashed = re.sub(r"^ml(?=kem|dsa)", "ml-", dashed)
    dashed = re.sub(r"^(rsa|ml-kem|ml-dsa)(?=[0-9])", r"\1-", dashed)
    return f"{_read_as_option('algorithm', dashed, choices=ALGORITHMS)}{suffix}"


def _read_choice(option: str, value: object, definition: Schema) -> object:
    """Return the choice in a definition's ``enum`` that a value names."""
    choices = [choice for choice in definition["enum"] if choice is not None]
    return _read_as_option(option, value, choices=choices)


def _read_as_option(option: str, value: object, **spec: Any) -> object:
    """Parse a value as a module parses the option with this name and argument spec; return it unchanged on failure."""
    try:
        options, _advice = validation.read({option: spec}, {option: value})
    except OptionError:
        return value  # the schema reports it, with its path in the document
    return options[option]
