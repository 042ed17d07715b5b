# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the references of keys in files, and normalize each path to one spelling.

No message repeats the location of a key in another store, because a URI may contain a PIN.
"""

from __future__ import annotations

import os
import re

from ..._base.errors import KeyReferenceError
from ..._base.formats import age_locations
from ..._base.locations.location import FILE, KeyLocation
from ..._base.model import KeyReference

#: A PKCS#12 file, and optionally the name of one of its keys: a form of the option ``key``.
_PKCS12_REFERENCE = re.compile(r"(.+\.(?:p12|pfx))(?:#(.+))?", re.IGNORECASE)


def parse_path(text: str) -> KeyReference:
    """Parse the reference of a key file; raise KeyReferenceError unless it is the absolute path of a file."""
    location = KeyLocation.parse(text)
    if location.file is None:
        raise KeyReferenceError("key: a key on a token (pkcs11: URI) cannot be used here; give an absolute file path")
    pkcs12_match = _PKCS12_REFERENCE.fullmatch(text)
    if pkcs12_match and pkcs12_match[2]:
        raise KeyReferenceError(
            f"key: {_quote_for_message(text)} refers to a key in a PKCS#12 file, which only key_archive, "
            "private_key_info and data_recovery accept; for other modules, extract the key with openssl pkcs12 "
            "-nocerts"
        )
    if "\0" in text or "\n" in text:
        raise KeyReferenceError("key: a path must not contain line breaks or NUL bytes")
    if not os.path.isabs(text):
        raise KeyReferenceError(f"key: {_quote_for_message(text)} is not an absolute path; begin it with /")
    if text.endswith(("/", "/.", "/..")):
        raise KeyReferenceError(f"key: {_quote_for_message(text)} refers to a directory; give the path of a file")
    # ".." is not resolved, because after a symbolic link it leads to another directory than the text suggests.
    if ".." in text.split("/"):
        raise KeyReferenceError(f"key: {_quote_for_message(text)} contains '..'; write the path without it")
    return KeyReference(text=text, path=FILE.normalize(text))


def parse_path_and_name(text: str) -> tuple[str, str]:
    """Split ``/srv/anna.p12#2019`` into the file's path and the name of a key in that PKCS#12 file ("" if none).

    Raises:
        KeyReferenceError: The path is not the absolute path of a file.
    """
    pkcs12_match = _PKCS12_REFERENCE.fullmatch(text)
    if not pkcs12_match:
        return parse_path(age_locations.get_file(text)).path, ""
    return parse_path(pkcs12_match[1]).path, pkcs12_match[2] or ""


def find_file(text: str) -> str:
    """Return the validated path of the file that holds a key, or "" if its store has no files."""
    file = KeyLocation.parse(text).file
    return "" if file is None else parse_path_and_name(file)[0]


def is_pkcs12(text: str) -> bool:
    """Return whether a key reference has the file extension of a PKCS#12 file."""
    return _PKCS12_REFERENCE.fullmatch(text) is not None


def _quote_for_message(text: str) -> str:
    """Quote a reference for a message, unless it may be key material that was passed by mistake."""
    if len(text) > 200 or "PRIVATE" in text or "AGE-SECRET" in text:
        return "the value"
    return repr(text)
