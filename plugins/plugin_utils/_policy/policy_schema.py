# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate a policy document against policy.schema.json, and list every error with its path in the document.

The library jsonschema decides what is valid. Its messages are never shown, because they quote whole values, which may
be misplaced secrets. The user reads the schema's own ``errorMessage``, which editors also show, or a text from here.
"""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ...module_utils._base.errors import PolicyError
from ...module_utils._base.remedies import Remedy
from .._state.vault.suggestion import suggest

if TYPE_CHECKING:
    from jsonschema import ValidationError

_SCHEMA_PATH = Path(__file__).with_name("policy.schema.json")

_JSON_TYPES = {str: "string", float: "number", list: "array", Mapping: "object"}

#: A path in the document, and the error message for the value at that path.
SchemaProblem = tuple[str, str]
#: A JSON Schema or one of its subschemas.
Schema = dict[str, Any]
#: The names of members and the indexes of list items that lead to a value.
_Steps = tuple["str | int", ...]


def read_schema() -> Schema:
    """Return the JSON Schema of policies as a new dictionary."""
    return json.loads(_SCHEMA_PATH.read_text("utf-8"))


def find_errors(document: object) -> list[SchemaProblem]:
    """Validate a policy document against the schema, and return the first error at each path, in document order.

    Raises:
        PolicyError: The controller lacks jsonschema.
    """
    try:
        from jsonschema import Draft202012Validator  # takes 0.1 s, and only a policy document needs it
    except ImportError as error:
        raise PolicyError(
            "the policy cannot be validated without the Python library jsonschema on the controller",
            Remedy("Install the collection's requirements.txt for the Python that runs Ansible"),
        ) from error

    document = _convert_names(document)
    text_by_steps: dict[_Steps, str] = {}
    for violation in Draft202012Validator(read_schema()).iter_errors(document):
        for steps, text in _explain(violation):
            text_by_steps.setdefault(steps, text)

    located = sorted((_locate(document, steps), text) for steps, text in text_by_steps.items())
    return [(path, text) for (_positions, path), text in located]


def _convert_names(value: object) -> object:
    """Return a copy in which all names of members are strings, as jsonschema expects. YAML also allows numbers."""
    if isinstance(value, Mapping):
        return {str(name): _convert_names(member) for name, member in value.items()}
    if isinstance(value, list):
        return [_convert_names(item) for item in value]
    return value


def _explain(violation: ValidationError) -> Iterator[tuple[_Steps, str]]:
    """Yield the messages for a violated keyword. An unknown member or a repeated item gets one at its own path."""
    steps = tuple(violation.absolute_path)
    value = violation.instance
    if violation.validator == "additionalProperties":
        known = list(violation.schema["properties"])
        for name in value:
            if name not in known:
                hint = suggest(name, known) or f"; expected one of {', '.join(known)}"
                yield (*steps, name), "is unknown" + hint
    elif violation.validator == "uniqueItems":
        for index, item in enumerate(value):
            if value.index(item) < index:
                yield (*steps, index), f"{_format_value(item)} occurs twice in the list"
    else:
        yield steps, _describe(violation.validator, violation.schema, value)


def _describe(keyword: str, schema: Schema, value: Any) -> str:
    """Return why a value violates a keyword of a schema."""
    expected = schema[keyword]
    own_text = schema.get("errorMessage")
    if keyword == "type":
        names = [expected] if isinstance(expected, str) else expected
        return own_text or f"must be {' or '.join(names)}, not {_get_json_type(value)}"
    if keyword == "enum":
        names = [str(choice) for choice in expected if choice is not None]
        text = own_text or f"{_format_value(value)} is not one of {', '.join(names)}"
        return text + suggest(value, names)
    if keyword == "pattern":
        return f"{_format_value(value)} {own_text or f'does not match {expected}'}"
    if keyword == "required":
        missing = [name for name in expected if name not in value]
        return f"{missing[0]} is missing"
    if keyword == "minimum":
        return own_text or f"must be at least {expected}"
    if keyword in ("minItems", "minLength") and expected == 1:
        return own_text or "must not be empty"
    return own_text or f"violates the schema's {keyword}: {json.dumps(expected)}"


def _locate(document: Any, steps: _Steps) -> tuple[list[int], str]:
    """Return the position of each step among its siblings, and the path as messages write it."""
    positions = []
    path = ""
    value = document
    for step in steps:
        if isinstance(step, int):
            positions.append(step)
            path += f"[{step}]"
        else:
            positions.append(list(value).index(step))
            path += f".{step}"
        value = value[step]
    return positions, path.removeprefix(".")


def _format_value(value: object) -> str:
    """Format a short scalar as JSON. For other values, which may be misplaced secrets, give only the type."""
    if value is None:
        return "null"
    if isinstance(value, (str, int, float, bool)) and len(str(value)) <= 60:
        return json.dumps(value, ensure_ascii=False)
    return f"this {_get_json_type(value)}"


def _get_json_type(value: object) -> str:
    """Return the name of a value's JSON type. As in JSON Schema, a whole number is an integer."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "boolean"
    if isinstance(value, int) or (isinstance(value, float) and value.is_integer()):
        return "integer"
    for python_type, name in _JSON_TYPES.items():
        if isinstance(value, python_type):
            return name
    return type(value).__name__
