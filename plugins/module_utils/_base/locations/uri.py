# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse and build PKCS#11 URIs (RFC 7512).

The parser is stricter than the RFC. It refuses an unknown attribute, since ignoring one would widen what the URI
matches. It also refuses ``pin-value``, which would show in logs, and never starts a program to get a PIN
(``pin-source=|command``). No error message repeats the URI.
"""

from __future__ import annotations

import os
import re
from dataclasses import dataclass
from urllib.parse import quote, unquote_to_bytes

from ..errors import KeyReferenceError

SCHEME = "pkcs11:"

#: The path attributes that identify a token, and an object on it (RFC 7512 section 2.3).
_TOKEN_ATTRIBUTES = ("token", "manufacturer", "model", "serial")
_OBJECT_ATTRIBUTES = ("object", "id", "type")
_REFUSED_PATH_ATTRIBUTES = {
    "slot-id": "slot numbers are not stable; name the token by token= or serial=",
    "slot-description": "name the token by token= or serial=",
    "slot-manufacturer": "name the token by token= or serial=",
    "library-manufacturer": "name the library by module-path=",
    "library-description": "name the library by module-path=",
    "library-version": "name the library by module-path=",
}
_QUERY_ATTRIBUTES = ("module-path", "pin-source")
_REFUSED_QUERY_ATTRIBUTES = {
    "pin-value": "it would show in logs and process lists; use the option pin, or pin-source=file:/path",
    "module-name": "the library search path differs between hosts; use module-path=/path/of/library.so",
}
_ENCODED = re.compile(r"(?:[A-Za-z0-9\-._~:\[\]@!$'()*+,=&/?|]|%[0-9A-Fa-f]{2})*")


@dataclass(frozen=True)
class TokenUri:
    """The attributes of a PKCS#11 URI; None for those that it does not have.

    Attributes:
        token, manufacturer, model, serial: The token's label and identity, without trailing padding.
        label, object_id: The attributes ``object`` and ``id``.
        module_path: The absolute path of the PKCS#11 library.
        pin_file: The absolute path of the file that holds the user PIN.
    """

    token: str | None = None
    manufacturer: str | None = None
    model: str | None = None
    serial: str | None = None
    label: str | None = None
    object_id: bytes | None = None
    module_path: str | None = None
    pin_file: str | None = None


def parse(text: str) -> TokenUri:
    """Parse a PKCS#11 URI.

    Raises:
        KeyReferenceError: The URI is malformed, or has an attribute that this collection refuses.
    """
    if not text.lower().startswith(SCHEME):
        raise KeyReferenceError("key: a PKCS#11 URI must begin with pkcs11:")
    path, _separator, query = text[len(SCHEME) :].partition("?")
    attributes = _read_attributes(path, ";", (*_TOKEN_ATTRIBUTES, *_OBJECT_ATTRIBUTES), _REFUSED_PATH_ATTRIBUTES)
    attributes.update(_read_attributes(query, "&", _QUERY_ATTRIBUTES, _REFUSED_QUERY_ATTRIBUTES))

    object_type = attributes.pop("type", b"private")
    if object_type != b"private":
        raise KeyReferenceError("key: type= must be private; the public key is found automatically")
    object_id = attributes.pop("id", None)
    texts = {name: _decode_value(name, value) for name, value in attributes.items()}
    return TokenUri(
        token=texts.get("token"),
        manufacturer=texts.get("manufacturer"),
        model=texts.get("model"),
        serial=texts.get("serial"),
        label=texts.get("object"),
        object_id=object_id,
        module_path=_require_absolute_path("module-path", texts.get("module-path")),
        pin_file=_parse_pin_source(texts.get("pin-source")),
    )


def parse_key(text: str) -> TokenUri:
    """Parse the URI of one key, which identifies it on any host that has it.

    Raises:
        KeyReferenceError: As for ``parse``, or the URI does not specify the library, the token and the object.
    """
    parsed = parse(text)
    if parsed.module_path is None:
        raise KeyReferenceError("key: specify the PKCS#11 library: pkcs11:...?module-path=/path/of/library.so")
    if parsed.token is None and parsed.serial is None:
        raise KeyReferenceError("key: specify the token with token= (its label) or serial= in the PKCS#11 URI")
    if parsed.label is None and parsed.object_id is None:
        raise KeyReferenceError("key: specify the key with object= (its label) or id= in the PKCS#11 URI")
    return parsed


def identify(text: str) -> str:
    """Return a URI with only the attributes that name the token and the key, in one spelling.

    Labels are the names. A serial number or an ID counts only in a URI without that label, since a token's replacement
    and a recovered key have others. The token's attribute comes first. A malformed URI is returned unchanged.
    """
    try:
        parsed = parse(text)
    except KeyReferenceError:
        return text

    parts = [""]
    if parsed.token is not None:
        parts = [f"token={quote(parsed.token, safe='')}"]
    elif parsed.serial is not None:
        parts = [f"serial={quote(parsed.serial, safe='')}"]
    if parsed.label is not None:
        parts.append(f"object={quote(parsed.label, safe='')}")
    elif parsed.object_id is not None:
        parts.append(f"id={quote(parsed.object_id, safe='')}")
    return SCHEME + ";".join(parts)


def build_key_uri(library: str, serial: str, token: str, label: str, object_id: str) -> str:
    """Return the PKCS#11 URI of a private key, in a form that ``parse`` accepts. ``object_id`` is hex, or empty."""
    attributes = {"token": token, "serial": serial, "object": label}
    parts = [f"{name}={quote(value, safe='')}" for name, value in attributes.items() if value]
    if object_id:
        parts.append("id=" + "".join(f"%{byte:02x}" for byte in bytes.fromhex(object_id)))
    parts.append("type=private")
    return f"{SCHEME}{';'.join(parts)}?module-path={quote(library, safe='/')}"


def rename(text: str, label: str) -> str:
    """Return the PKCS#11 URI with this label in its ``object`` attribute, which it must already have."""
    return replace_attribute(text, "object", label)


def replace_attribute(text: str, name: str, value: str) -> str:
    """Return the PKCS#11 URI with another value for an attribute of its path, which it must already have."""
    path, separator, query = text.partition("?")
    parts = path[len(SCHEME) :].split(";")
    for index, part in enumerate(parts):
        if part.startswith(f"{name}="):
            parts[index] = f"{name}={quote(value, safe='')}"
    return f"{SCHEME}{';'.join(parts)}{separator}{query}"


def _read_attributes(text: str, separator: str, known: tuple[str, ...], refused: dict[str, str]) -> dict[str, bytes]:
    """Return the percent-decoded attributes of a URI's path or query. ``refused`` maps names to remedies."""
    if not text:
        return {}

    attributes: dict[str, bytes] = {}
    for part in text.split(separator):
        name, equals, value = part.partition("=")
        if name in refused:
            raise KeyReferenceError(f"key: {name} is unsupported in a PKCS#11 URI: {refused[name]}")
        if not equals or name not in known:
            shown = name if re.fullmatch(r"[A-Za-z0-9-]{1,30}", name) else "the text before ="
            raise KeyReferenceError(
                f"key: {shown} is not a supported PKCS#11 URI attribute; use one of {', '.join(known)}"
            )
        if name in attributes:
            raise KeyReferenceError(f"key: {name} appears twice in the PKCS#11 URI")
        if not _ENCODED.fullmatch(value):
            raise KeyReferenceError(f"key: {name} has characters in the PKCS#11 URI that must be percent-encoded")
        attributes[name] = unquote_to_bytes(value)
    return attributes


def _decode_value(name: str, value: bytes) -> str:
    """Decode an attribute's value, which must be one non-empty line of UTF-8."""
    try:
        text = value.decode("utf-8")
    except UnicodeDecodeError as error:
        raise KeyReferenceError(f"key: {name} in the PKCS#11 URI is not UTF-8") from error
    if not text or "\0" in text or "\n" in text:
        raise KeyReferenceError(f"key: {name} in the PKCS#11 URI is empty, or has a line break or a zero byte in it")
    return text


def _require_absolute_path(name: str, path: str | None) -> str | None:
    # An agent on Windows reads the URIs of hosts, and that of a card, which has a path such as C:/card.dll.
    if path is not None and not path.startswith("/") and not os.path.isabs(path):
        raise KeyReferenceError(f"key: {name} in the PKCS#11 URI must be an absolute path")
    return path


def _parse_pin_source(source: str | None) -> str | None:
    """Return the absolute path that a pin-source attribute names."""
    if source is None:
        return None
    if source.startswith("|"):
        raise KeyReferenceError("key: pin-source cannot run a program; use pin-source=file:/path")
    return _require_absolute_path("pin-source", re.sub(r"\Afile:(//)?", "", source))
