# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate a policy document against policy.schema.json, and list every error with its path in the document.

ansible-core has no JSON Schema library, so this module implements the part of JSON Schema 2020-12 that this one schema
uses, and fails if the schema uses more. A test compares it with the library jsonschema, document by document. The user
reads the schema's own ``errorMessage``, which editors also show.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from .._state.vault.suggestion import suggest

_SCHEMA_PATH = Path(__file__).with_name("policy.schema.json")

_ANNOTATIONS = {"$schema", "$id", "$defs", "$comment", "title", "description", "errorMessage", "default", "examples"}
_JSON_TYPES = {str: "string", float: "number", list: "array", Mapping: "object"}

#: A path in the document, and the error message for the value at that path.
SchemaProblem = tuple[str, str]
#: A JSON Schema or one of its subschemas.
Schema = dict[str, Any]
#: Checks one keyword, given its argument, the value, the value's path and the schema that contains the keyword.
_KeywordCheck = Callable[[Any, object, str, Schema], Iterator[SchemaProblem]]


def read_schema() -> Schema:
    """Return the JSON Schema of policies as a new dictionary."""
    return json.loads(_SCHEMA_PATH.read_text("utf-8"))


def find_errors(document: object) -> list[SchemaProblem]:
    """Validate a policy document against the schema, and return the first error at each path, in document order."""
    root = read_schema()
    first_error_by_path: dict[str, str] = {}
    for path, text in _Checker(root).check(root, document, ""):
        first_error_by_path.setdefault(path, text)
    return list(first_error_by_path.items())


class _Checker:
    """A JSON Schema validator. Each keyword has a method that yields its errors (see ``_KeywordCheck``)."""

    def __init__(self, root: Schema) -> None:
        """Set up a validator for the JSON Schema ``root``, against which ``$ref`` is resolved."""
        self._root = root
        self._keywords: dict[str, _KeywordCheck] = {
            "$ref": self._check_ref,
            "type": self._check_type,
            "const": self._check_const,
            "enum": self._check_enum,
            "pattern": self._check_pattern,
            "minLength": self._build_minimum_check(len, str),
            "minimum": self._build_minimum_check(lambda value: value, int, float),
            "minItems": self._build_minimum_check(len, list),
            "uniqueItems": self._check_unique_items,
            "items": self._check_items,
            "required": self._check_required,
            "properties": self._check_properties,
            "additionalProperties": self._check_additional_properties,
            "anyOf": self._check_any_of,
            "if": self._check_if,
            "then": self._skip_keyword,
            "else": self._skip_keyword,
        }

    def check(self, schema: Schema, value: object, path: str) -> Iterator[SchemaProblem]:
        """Yield a value's errors under a schema; raise NotImplementedError if the schema has an unknown keyword."""
        unknown = set(schema) - set(self._keywords) - _ANNOTATIONS
        if unknown:
            raise NotImplementedError(f"policy.schema.json uses {', '.join(sorted(unknown))}")

        for keyword, check in self._keywords.items():
            if keyword in schema:
                yield from check(schema[keyword], value, path, schema)

    def _is_valid(self, schema: Schema, value: object, path: str) -> bool:
        """Return whether a value has no errors under a JSON Schema."""
        first_error = next(self.check(schema, value, path), None)
        return first_error is None

    def _check_ref(self, target: str, value: object, path: str, _schema: Schema) -> Iterator[SchemaProblem]:
        """Yield a value's errors under the subschema that the JSON Schema keyword ``$ref`` points to."""
        target_schema = self._root
        for part in target.removeprefix("#/").split("/"):
            target_schema = target_schema[part]
        yield from self.check(target_schema, value, path)

    def _check_type(
        self, expected: str | list[str], value: object, path: str, schema: Schema
    ) -> Iterator[SchemaProblem]:
        """Yield an error unless a value has one of the JSON types in the JSON Schema keyword ``type``."""
        names = [expected] if isinstance(expected, str) else expected
        actual = _get_json_type(value)
        if actual not in names and not (actual == "integer" and "number" in names):
            yield path, _get_error_message(schema, f"must be {' or '.join(names)}, not {actual}")

    def _check_const(self, expected: object, value: object, path: str, schema: Schema) -> Iterator[SchemaProblem]:
        """Yield an error unless a value equals the JSON Schema keyword ``const``."""
        if not _is_json_equal(value, expected):
            yield path, _get_error_message(schema, f"must be {expected!r}")

    def _check_enum(self, choices: list[object], value: object, path: str, schema: Schema) -> Iterator[SchemaProblem]:
        """Yield an error unless a value is one of the choices in the JSON Schema keyword ``enum``."""
        if not any(_is_json_equal(value, choice) for choice in choices):
            names = [str(choice) for choice in choices if choice is not None]
            message = _get_error_message(schema, f"{_format_value(value)} is not one of {', '.join(names)}")
            yield path, message + suggest(value, names)

    def _check_pattern(self, pattern: str, value: object, path: str, schema: Schema) -> Iterator[SchemaProblem]:
        """Yield an error if a string does not match the regular expression in the JSON Schema keyword ``pattern``."""
        if isinstance(value, str) and not re.search(pattern, value):
            message = _get_error_message(schema, f"does not match {pattern}")
            yield path, f"{_format_value(value)} {message}"

    def _build_minimum_check(self, measure: Callable[[Any], float], *types: type) -> _KeywordCheck:
        """Build the check of a lower limit on ``measure(value)``, which applies only to values of the given types."""

        def check(minimum: int, value: object, path: str, schema: Schema) -> Iterator[SchemaProblem]:
            """Yield an error if a number, or the length of a string or list, is below the JSON Schema's minimum."""
            if isinstance(value, types) and not isinstance(value, bool) and measure(value) < minimum:
                message = f"must be at least {minimum}" if types[0] is int else "must not be empty"
                yield path, _get_error_message(schema, message)

        return check

    def _check_unique_items(
        self, is_required: bool, value: object, path: str, _schema: Schema
    ) -> Iterator[SchemaProblem]:
        """Yield an error for each repeated list item, if the JSON Schema keyword ``uniqueItems`` is true."""
        if is_required and isinstance(value, list):
            for index, item in enumerate(value):
                earlier = value[:index]
                # ``in`` is much faster, but takes true for 1.
                if item in earlier and any(_is_json_equal(item, other) for other in earlier):
                    yield f"{path}[{index}]", f"{_format_value(item)} occurs twice in the list"

    def _check_items(self, item_schema: Schema, value: object, path: str, _schema: Schema) -> Iterator[SchemaProblem]:
        """Yield the errors of each list item under the subschema in the JSON Schema keyword ``items``."""
        if isinstance(value, list):
            for index, item in enumerate(value):
                yield from self.check(item_schema, item, f"{path}[{index}]")

    def _check_required(self, names: list[str], value: object, path: str, _schema: Schema) -> Iterator[SchemaProblem]:
        """Yield an error for each name in the JSON Schema keyword ``required`` that a dictionary lacks."""
        if isinstance(value, Mapping):
            for name in names:
                if name not in value:
                    yield path, f"{name} is missing"

    def _check_properties(
        self, schemas: dict[str, Schema], value: object, path: str, _schema: Schema
    ) -> Iterator[SchemaProblem]:
        """Yield the errors of a dictionary's members under their schemas in the JSON Schema keyword ``properties``."""
        if isinstance(value, Mapping):
            for name, item in value.items():
                if name in schemas:
                    yield from self.check(schemas[name], item, _extend_path(path, name))

    def _check_additional_properties(
        self, _allowed: bool, value: object, path: str, schema: Schema
    ) -> Iterator[SchemaProblem]:
        """Yield an error for each unknown member. The schema uses ``additionalProperties`` only with false."""
        known = list(schema["properties"])
        if isinstance(value, Mapping):
            for name in value:
                if name not in known:
                    hint = suggest(name, known) or f"; expected one of {', '.join(known)}"
                    yield _extend_path(path, name), "is unknown" + hint

    def _check_any_of(self, schemas: list[Schema], value: object, path: str, schema: Schema) -> Iterator[SchemaProblem]:
        """Yield an error unless a value matches one of the subschemas in the JSON Schema keyword ``anyOf``."""
        if not any(self._is_valid(alternative, value, path) for alternative in schemas):
            yield path, _get_error_message(schema, "matches none of the allowed forms")

    def _check_if(self, condition: Schema, value: object, path: str, schema: Schema) -> Iterator[SchemaProblem]:
        """Yield a value's errors under the JSON Schema's ``then`` if it matches ``condition``, or under ``else``."""
        branch = "then" if self._is_valid(condition, value, path) else "else"
        yield from self.check(schema[branch], value, path)

    def _skip_keyword(self, *_arguments: object) -> Iterator[SchemaProblem]:
        """Yield no errors for the keywords ``then`` and ``else``, which are evaluated together with ``if``."""
        return iter(())


def _get_error_message(schema: Schema, default: str) -> str:
    """Return the schema's own ``errorMessage``, or the default message."""
    return schema.get("errorMessage", default)


def _extend_path(path: str, name: object) -> str:
    """Append a member's name to a dotted path in the document."""
    return f"{path}.{name}" if path else str(name)


def _format_value(value: object) -> str:
    """Format a short scalar as JSON. For other values, which may be misplaced secrets, give only the type."""
    if value is None:
        return "null"
    if isinstance(value, (str, int, float, bool)) and len(str(value)) <= 60:
        return json.dumps(value, ensure_ascii=False)
    return f"this {_get_json_type(value)}"


def _is_json_equal(first: object, second: object) -> bool:
    """Return whether two values are equal in JSON, where true differs from 1."""
    return isinstance(first, bool) is isinstance(second, bool) and first == second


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
