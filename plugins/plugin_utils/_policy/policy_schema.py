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

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

_SCHEMA = Path(__file__).with_name("policy.schema.json")

_ANNOTATIONS = {"$schema", "$id", "$defs", "$comment", "title", "description", "errorMessage", "default", "examples"}
_JSON_TYPES = {str: "string", float: "number", list: "array", Mapping: "object"}

#: A path in the document, and the error message for the value at that path.
Mistake = tuple[str, str]
#: A JSON Schema or one of its subschemas.
Schema = dict[str, Any]
#: Checks one keyword, given its argument, the value, the value's path and the schema that contains the keyword.
_KeywordCheck = Callable[[Any, object, str, Schema], Iterator[Mistake]]


def read_schema() -> Schema:
    """Return the JSON Schema of policies as a new dictionary."""
    return json.loads(_SCHEMA.read_text("utf-8"))


def find_mistakes(document: object) -> list[Mistake]:
    """Validate a policy document against the schema, and return the first error at each path, in document order."""
    root = read_schema()
    first_error_by_path: dict[str, str] = {}
    for path, text in _Checker(root).check(root, document, ""):
        first_error_by_path.setdefault(path, text)
    return list(first_error_by_path.items())


class _Checker:
    """A JSON Schema validator. Each keyword has a method that yields its errors (see ``_KeywordCheck``)."""

    def __init__(self, root: Schema) -> None:
        self._root = root
        self._keywords: dict[str, _KeywordCheck] = {
            "$ref": self._ref,
            "type": self._type,
            "const": self._const,
            "enum": self._enum,
            "pattern": self._pattern,
            "minLength": self._at_least(len, str),
            "minimum": self._at_least(lambda value: value, int, float),
            "minItems": self._at_least(len, list),
            "uniqueItems": self._unique,
            "items": self._items,
            "required": self._required,
            "properties": self._properties,
            "additionalProperties": self._additional,
            "anyOf": self._any_of,
            "if": self._if,
            "then": self._nothing,
            "else": self._nothing,
        }

    def check(self, schema: Schema, value: object, path: str) -> Iterator[Mistake]:
        """Yield a value's errors under a schema; raise NotImplementedError if the schema has an unknown keyword."""
        unknown = set(schema) - set(self._keywords) - _ANNOTATIONS
        if unknown:
            raise NotImplementedError(f"policy.schema.json uses {', '.join(sorted(unknown))}")

        for keyword, check in self._keywords.items():
            if keyword in schema:
                yield from check(schema[keyword], value, path, schema)

    def _is_valid(self, schema: Schema, value: object, path: str) -> bool:
        first_error = next(self.check(schema, value, path), None)
        return first_error is None

    def _ref(self, target: str, value: object, path: str, _schema: Schema) -> Iterator[Mistake]:
        target_schema = self._root
        for part in target.removeprefix("#/").split("/"):
            target_schema = target_schema[part]
        yield from self.check(target_schema, value, path)

    def _type(self, expected: str | list[str], value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        names = [expected] if isinstance(expected, str) else expected
        actual = _type_of(value)
        if actual not in names and not (actual == "integer" and "number" in names):
            yield path, _explain(schema, f"must be {' or '.join(names)}, not {actual}")

    def _const(self, expected: object, value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        if not _is_same(value, expected):
            yield path, _explain(schema, f"must be {expected!r}")

    def _enum(self, choices: list[object], value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        if not any(_is_same(value, choice) for choice in choices):
            names = [str(choice) for choice in choices if choice is not None]
            message = _explain(schema, f"{_show(value)} is not one of {', '.join(names)}")
            yield path, message + suggest(value, names)

    def _pattern(self, pattern: str, value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        if isinstance(value, str) and not re.search(pattern, value):
            message = _explain(schema, f"does not match {pattern}")
            yield path, f"{_show(value)} {message}"

    def _at_least(self, measure: Callable[[Any], float], *types: type) -> _KeywordCheck:
        """Build the check of a lower limit on ``measure(value)``, which applies only to values of the given types."""

        def check(minimum: int, value: object, path: str, schema: Schema) -> Iterator[Mistake]:
            if isinstance(value, types) and not isinstance(value, bool) and measure(value) < minimum:
                message = f"must be at least {minimum}" if types[0] is int else "must not be empty"
                yield path, _explain(schema, message)

        return check

    def _unique(self, is_required: bool, value: object, path: str, _schema: Schema) -> Iterator[Mistake]:
        if is_required and isinstance(value, list):
            for index, item in enumerate(value):
                if any(_is_same(item, other) for other in value[:index]):
                    yield f"{path}[{index}]", f"{_show(item)} occurs twice in the list"

    def _items(self, item_schema: Schema, value: object, path: str, _schema: Schema) -> Iterator[Mistake]:
        if isinstance(value, list):
            for index, item in enumerate(value):
                yield from self.check(item_schema, item, f"{path}[{index}]")

    def _required(self, names: list[str], value: object, path: str, _schema: Schema) -> Iterator[Mistake]:
        if isinstance(value, Mapping):
            for name in names:
                if name not in value:
                    yield path, f"{name} is missing"

    def _properties(self, schemas: dict[str, Schema], value: object, path: str, _schema: Schema) -> Iterator[Mistake]:
        if isinstance(value, Mapping):
            for name, item in value.items():
                if name in schemas:
                    yield from self.check(schemas[name], item, _extend_path(path, name))

    def _additional(self, _allowed: bool, value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        """Yield an error for each unknown member. The schema uses ``additionalProperties`` only with false."""
        known = list(schema["properties"])
        if isinstance(value, Mapping):
            for name in value:
                if name not in known:
                    hint = suggest(name, known) or f"; expected one of {', '.join(known)}"
                    yield _extend_path(path, name), "is unknown" + hint

    def _any_of(self, schemas: list[Schema], value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        if not any(self._is_valid(alternative, value, path) for alternative in schemas):
            yield path, _explain(schema, "matches none of the allowed forms")

    def _if(self, condition: Schema, value: object, path: str, schema: Schema) -> Iterator[Mistake]:
        branch = "then" if self._is_valid(condition, value, path) else "else"
        yield from self.check(schema[branch], value, path)

    def _nothing(self, *_arguments: object) -> Iterator[Mistake]:
        """Yield no errors for the keywords ``then`` and ``else``, which are evaluated together with ``if``."""
        return iter(())


def _explain(schema: Schema, default: str) -> str:
    """Return the schema's own ``errorMessage``, or the default message."""
    return schema.get("errorMessage", default)


def _extend_path(path: str, name: object) -> str:
    """Append a member's name to a dotted path in the document."""
    return f"{path}.{name}" if path else str(name)


def _show(value: object) -> str:
    """Format a short scalar as JSON. For other values, which may be misplaced secrets, give only the type."""
    if value is None:
        return "null"
    if isinstance(value, (str, int, float, bool)) and len(str(value)) <= 60:
        return json.dumps(value, ensure_ascii=False)
    return f"this {_type_of(value)}"


def _is_same(first: object, second: object) -> bool:
    """Return whether two values are equal in JSON, where true differs from 1."""
    return isinstance(first, bool) is isinstance(second, bool) and first == second


def _type_of(value: object) -> str:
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
