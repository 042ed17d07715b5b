# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The subset of canonical JSON (RFC 8785) that our formats use: objects, lists, strings, integers, booleans and null.

``loads`` accepts only canonical bytes, so each object has exactly one digest. Floats are refused in both directions,
and so are integers beyond 2**53 - 1, which RFC 8785 cannot represent exactly.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import json
import re
from collections.abc import Mapping
from typing import Any

from ..errors import FormatError, UnknownVersion

_MAX_INTEGER = 2**53 - 1
_HEX = re.compile("[0-9a-f]*")


def hash_bytes(data: bytes) -> str:
    """Return the SHA-256 digest in lower-case hex."""
    return hashlib.sha256(data).hexdigest()


def check_digest(value: object, digits: int = 64) -> str:
    """Return ``value`` if it consists of exactly ``digits`` lower-case hex digits, or raise FormatError."""
    if not isinstance(value, str) or len(value) != digits or not _HEX.fullmatch(value):
        raise FormatError(f"a value is not {digits} lower-case hexadecimal digits")
    return value


def encode_base64(data: bytes) -> str:
    """Return standard base64 with padding, on one line (RFC 4648 section 4)."""
    return base64.b64encode(data).decode("ascii")


def decode_base64(text: object) -> bytes:
    """Decode strict standard base64, or raise FormatError."""
    try:
        return base64.b64decode(_require_string(text), validate=True)
    except (ValueError, binascii.Error) as error:
        raise FormatError("a value is not base64") from error


def dumps(value: object) -> bytes:
    """Serialize a value as canonical JSON in UTF-8.

    Raises:
        FormatError: The value contains an unsupported type or number.
    """
    _check_serializable(value)
    try:
        return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False).encode("utf-8")
    except UnicodeEncodeError as error:
        raise FormatError("a string contains a lone surrogate") from error


def loads(data: bytes) -> Any:
    """Parse canonical JSON, or raise FormatError if the data is not JSON in its canonical form."""
    try:
        value = json.loads(data.decode("utf-8"))
        serialized = dumps(value)  # may raise RecursionError: newer Pythons parse deeper nesting than this handles
    except (ValueError, RecursionError) as error:
        raise FormatError("not JSON") from error
    if serialized != data:
        raise FormatError("not canonical JSON (RFC 8785)")
    return value


def load_object(data: bytes, version: str, fields: Mapping[str, type]) -> dict[str, Any]:
    """Parse a canonical JSON object, and validate its format version and members.

    Args:
        version: The required value of the member ``format``, for example ``keyops-record/1``.
        fields: The Python type of every other member. All are required, and no others are allowed.

    Raises:
        UnknownVersion: The object has another ``format``.
        FormatError: The data is invalid in any other way.
    """
    value = loads(data)
    if not isinstance(value, dict):
        raise FormatError(f"{version}: not an object")
    if value.get("format") != version:
        raise UnknownVersion(f"{version} was expected, but the object's format is {str(value.get('format'))[:40]!r}")
    check_fields(value, {"format": str, **fields}, version)
    return value


def check_fields(value: Any, fields: Mapping[str, type], label: str) -> None:
    """Raise FormatError unless ``value`` is a JSON object with exactly these members and types.

    A ``bool`` does not count as an ``int``. ``label`` names the object in the message.
    """
    if not isinstance(value, dict):
        raise FormatError(f"{label}: not an object")
    if value.keys() != fields.keys():
        differing = ", ".join(sorted(set(value) ^ set(fields)))
        raise FormatError(f"{label}: members differ: {differing[:200]}")
    for name, expected_type in fields.items():
        item = value[name]
        if item.__class__ is not expected_type and (not isinstance(item, expected_type) or isinstance(item, bool)):
            raise FormatError(f"{label}: {name} has the wrong type")


def _require_string(value: object) -> str:
    if not isinstance(value, str):
        raise FormatError("a string was expected")
    return value


def _check_serializable(value: object) -> None:
    """Raise FormatError if a value, at any depth, cannot be serialized as canonical JSON."""
    if isinstance(value, dict):
        for name, item in value.items():
            # ASCII names only: their order by code unit (RFC 8785) and by code point (Python) is then the same.
            if not (isinstance(name, str) and name.isascii()):
                raise FormatError("a member name is not ASCII text")
            if not isinstance(item, str):
                _check_serializable(item)
    elif isinstance(value, (list, tuple)):
        for item in value:
            _check_serializable(item)
    elif isinstance(value, bool) or value is None or isinstance(value, str):
        return
    elif not isinstance(value, int) or abs(value) > _MAX_INTEGER:
        raise FormatError("a value is not a string, an integer below 2**53, a boolean or null")
