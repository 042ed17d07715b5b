# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read an ACME account key: a key file, or a JSON Web Key (RFC 7517) such as certbot's ``private_key.json``.

The key signs on the controller and is only read here; a key that is meant to decrypt is refused. No message quotes the
key or its passphrase.
"""

from __future__ import annotations

import json
from typing import Any, TypedDict

from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.errors import FileMissing, KeyNotFound, KeyUnreadable, OptionError
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._lifecycle.key_access import key_files
from .. import json_objects

try:
    import josepy
except ImportError:  # open_account reports it
    josepy = None

_JWS_ALGORITHMS_BY_CURVE = {"ec-p256": "ES256", "ec-p384": "ES384", "ec-p521": "ES512"}


class _JsonWebKey(TypedDict, total=False):
    """The type and the purpose of a JSON Web Key (RFC 7517 section 4)."""

    kty: object
    use: object


def read(path: str, passphrase: str | None) -> tuple[Any, Any]:
    """Return the key in a file as a JWK, together with its JWS signature algorithm."""
    # A URI after other text is refused too: it may contain a PIN, and the later messages quote the path.
    if KeyLocation.parse(path).file is None or "pkcs11:" in path:
        raise OptionError("acme.account_key: keys on tokens are unsupported; name a key file on the controller")
    try:
        content = key_files.read_content(path)
    except FileMissing as error:
        raise _build_missing_error(path) from error

    if content.lstrip().startswith(b"{"):
        return _parse_json_web_key(content, path)
    return _read_key_file(path, passphrase)


def _read_key_file(path: str, passphrase: str | None) -> tuple[Any, Any]:
    facts = key_files.read_facts(path, passphrase)
    if facts is None:
        raise _build_missing_error(path)
    if facts.bound_usage in NONSIGNING:
        raise _build_usage_error(path)

    key = key_files.read_private_key(path, passphrase, "acme.account_key")
    if facts.algorithm in _JWS_ALGORITHMS_BY_CURVE:
        return josepy.JWKEC(key=key), getattr(josepy, _JWS_ALGORITHMS_BY_CURVE[facts.algorithm])
    if facts.algorithm.startswith("rsa-"):
        return josepy.JWKRSA(key=key), josepy.RS256
    raise OptionError(
        f"acme.account_key: {facts.algorithm} is unsupported; use RSA or {', '.join(_JWS_ALGORITHMS_BY_CURVE)}"
    )


def _parse_json_web_key(content: bytes, path: str) -> tuple[Any, Any]:
    unreadable = KeyUnreadable(
        f"acme.account_key: {path} is not a valid private RSA or EC JSON Web Key; from a certbot account, use "
        "private_key.json"
    )
    try:
        members = json_objects.read(json.loads(content), _JsonWebKey)
        if members.get("kty") not in ("RSA", "EC") or "d" not in members:
            raise unreadable
        key = josepy.JWK.from_json(members)
    except josepy.Error, AttributeError, KeyError, RecursionError, TypeError, ValueError:
        raise unreadable from None  # josepy's messages quote private members

    if members.get("use", "sig") != "sig":
        raise _build_usage_error(path)
    if members["kty"] == "RSA":
        return key, josepy.RS256
    return key, getattr(josepy, _JWS_ALGORITHMS_BY_CURVE[f"ec-p{key.key.key_size}"])


def _build_missing_error(path: str) -> KeyNotFound:
    return KeyNotFound(
        f"acme.account_key: there is no key at {path} on the controller; restore it, or generate one with "
        "private_key (docs/how-to/tls.md)"
    )


def _build_usage_error(path: str) -> OptionError:
    return OptionError(f"acme.account_key: {path} is a decryption key; generate one with usage: authentication")
