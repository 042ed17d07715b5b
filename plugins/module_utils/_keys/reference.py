# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Key references: text from the user to ``KeyReference``. One absolute path has one spelling here.

A reference names one key on any host that has it: an absolute path, or a PKCS#11 URI that names the library, the
token and the object. No message repeats a URI.
"""

from __future__ import annotations

import os
import re

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyReferenceError
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyReference

_SCHEME = "pkcs11:"
#: A file that may hold several keys, and which of them is meant.
_STORED = re.compile(r"(.+\.(?:p12|pfx))(?:#(.+))?", re.IGNORECASE)


def is_token(text: str) -> bool:
    """Whether the reference is of a key on a token, as far as it says so; it may still be malformed."""
    return text.lower().startswith(_SCHEME)


def parse(text: str) -> KeyReference:
    """The reference that ``text`` is: of a file or of a key on a token.

    Raises:
        KeyReferenceError: it is neither, or a URI that leaves open which library, token or object it means.
    """
    if not is_token(text):
        return parse_path(text)
    # Not at the top: plays on key files load nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import uri

    parsed = uri.parse(text)
    if parsed.module_path is None:
        raise KeyReferenceError("key: specify the PKCS#11 library: pkcs11:...?module-path=/path/of/library.so")
    if parsed.token is None and parsed.serial is None:
        raise KeyReferenceError("key: specify the token with token= (its label) or serial= in the PKCS#11 URI")
    if parsed.label is None and parsed.object_id is None:
        raise KeyReferenceError("key: specify the key with object= (its label) or id= in the PKCS#11 URI")
    return KeyReference(text=text, path="", uri=parsed)


def parse_path(text: str) -> KeyReference:
    """The reference of a key file that ``text`` is.

    Raises:
        KeyReferenceError: it is no absolute path of a file. The message never repeats a URI, which may hold a PIN.
    """
    if is_token(text):
        raise KeyReferenceError("key: a key on a token (pkcs11: URI) cannot be used here; give an absolute file path")
    pkcs12_match = _STORED.fullmatch(text)
    if pkcs12_match and pkcs12_match[2]:
        raise KeyReferenceError(
            f"key: {_show(text)} refers to a key in a PKCS#12 file, which only key_archive, private_key_info and "
            "data_recovery accept; for other modules, extract the key with openssl pkcs12 -nocerts"
        )
    if "\0" in text or "\n" in text:
        raise KeyReferenceError("key: a path must not contain line breaks or NUL bytes")
    if not os.path.isabs(text):
        raise KeyReferenceError(f"key: {_show(text)} is not an absolute path; begin it with /")
    if text.endswith(("/", "/.", "/..")):
        raise KeyReferenceError(f"key: {_show(text)} refers to a directory; give the path of a file")
    # ".." is refused and not resolved: after a symbolic link it means something else than the text says.
    if ".." in text.split("/"):
        raise KeyReferenceError(f"key: {_show(text)} contains '..'; write the path without it")
    return KeyReference(text=text, path="/" + os.path.normpath(text).lstrip("/"))


def parse_stored(text: str) -> tuple[str, str]:
    """The path of a key file, and which key in a PKCS#12 file is meant (``/srv/anna.p12#2019``); empty without one.

    Raises:
        KeyReferenceError: as ``parse_path``.
    """
    pkcs12_match = _STORED.fullmatch(text)
    if not pkcs12_match:
        return parse_path(text).path, ""
    return parse_path(pkcs12_match[1]).path, pkcs12_match[2] or ""


def is_stored(text: str) -> bool:
    """Whether the reference is of a key in a PKCS#12 file, by the file's name."""
    return _STORED.fullmatch(text) is not None


def _show(text: str) -> str:
    if len(text) > 200 or "PRIVATE" in text:
        return "the value"
    return repr(text)
