# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The objects of a token: all of them in one pass, with their public facts and never a sensitive value.

A private key's public half is found by the same ID (PKCS#11 section 4.5), which gives its key ID. Nothing binds
the two: public objects can be exchanged without a PIN on some tokens. What their attributes show is in
``problem``; two points of one curve look alike (_keys/token_halves.py). A private key whose writing was
ended by a kill has its label and its uses already, and no numbers: SoftHSM crashes when it works with one. It is
``unfinished``, and ``require_fitting`` lets nobody near it. Objects that this process may not see (private
ones without a login) are missing. What cards say wrongly of their keys is corrected (claims.py).
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import BY_WORD
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    HalvesDiffer,
    KeyUnreadable,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import claims

try:
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
except ImportError as error:
    note_missing_library(error)

try:
    import pkcs11
    from pkcs11 import Attribute, ObjectClass
except ImportError:
    pkcs11 = None

#: Label of what is no key yet, or for a trial only: whoever finds it later takes it away.
UNFINISHED = "keyops-unfinished"
#: Label of what is being destroyed (leftovers.py).
REMOVED = "keyops-removed"
#: What a key may be used for, as PKCS#11 calls it.
USES = ("ENCRYPT", "DECRYPT", "SIGN", "SIGN_RECOVER", "VERIFY", "VERIFY_RECOVER", "WRAP", "UNWRAP", "DERIVE")
#: What guards it.
GUARDS = (
    "SENSITIVE",
    "ALWAYS_SENSITIVE",
    "EXTRACTABLE",
    "NEVER_EXTRACTABLE",
    "MODIFIABLE",
    "COPYABLE",
    "DESTROYABLE",
    "PRIVATE",
    "LOCAL",
    "TRUSTED",
    "WRAP_WITH_TRUSTED",
    "ALWAYS_AUTHENTICATE",
)
_PUBLIC = ("MODULUS", "PUBLIC_EXPONENT", "EC_PARAMS", "EC_POINT")
#: All in one question: a token takes its time for each.
_ASKED = ("CLASS", "LABEL", "ID", "KEY_TYPE", *USES, *GUARDS, *_PUBLIC)


def _index_curves() -> dict[str, str]:
    """Return the algorithm names by their EC_PARAMS in hex."""
    curves = {}
    for name, algorithm in BY_WORD.items():
        for parameters in algorithm.parameters:
            curves[parameters] = name
    return curves


_WORDS = _index_curves()


@dataclass(frozen=True)
class TokenObject:
    """One object of a token.

    Attributes:
        kind: ``private_key``, ``public_key``, ``secret_key``, ``certificate``, ``data`` or another class's name.
        label, object_id: as the token has them; the ID in lower-case hex.
        key_type: as PKCS#11 calls it, such as ``RSA``; None for what is no key.
        attributes: every attribute of USES and GUARDS that the token tells, in lower case, as claims.py corrects them.
        public_key: DER SubjectPublicKeyInfo of a key pair's half, where the token tells it.
        handle: the object of python-pkcs11.
        parameters: EC_PARAMS as the token tells them, in hex.
        tells_public: whether a private key has its public key from itself (RSA), not from the other half.
        problem: why the public half is not this private key's, or None where nothing shows that.
        unfinished: whether the token says of a private key that its numbers are empty: no key, and nothing may use it.
    """

    kind: str
    label: str
    object_id: str
    key_type: str | None
    attributes: Mapping[str, bool]
    public_key: bytes | None
    handle: Any = field(repr=False, compare=False)
    parameters: str = field(default="", repr=False, compare=False)
    tells_public: bool = field(default=False, repr=False, compare=False)
    problem: str | None = field(default=None, compare=False)
    unfinished: bool = field(default=False, compare=False)

    @property
    def key_id(self) -> str | None:
        """The key ID (docs/formats.md), where the public key is known."""
        return hashlib.sha256(self.public_key).hexdigest() if self.public_key else None


def survey(session: Any, labels: Collection[str] | None = None) -> list[TokenObject]:
    """All objects on the token that this session sees, in the token's order.

    Args:
        labels: only objects with these labels, and the other halves of such keys, are read in full; of the others
            kind, label and ID. Asking for everything takes the most time.
    """
    handles = list(session.get_objects({Attribute.TOKEN: True}))
    items = [read(handle) for handle in handles] if labels is None else _read_selected(handles, labels)

    public_keys_by_id: dict[str, list[TokenObject]] = {}
    for item in items:
        if item.kind == "public_key" and item.object_id and item.label != REMOVED:
            public_keys_by_id.setdefault(item.object_id, []).append(item)

    for index, item in enumerate(items):
        if item.kind == "private_key":
            items[index] = _complete(item, public_keys_by_id.get(item.object_id, []))
    return items


def _read_selected(handles: list[Any], labels: Collection[str]) -> list[TokenObject]:
    """Read every object's kind, label and ID, and all attributes of those with these labels or the same IDs."""
    items = [_read_names(handle) for handle in handles]
    selected_ids = set()
    for item in items:
        if item.label in labels and item.object_id:
            selected_ids.add(item.object_id)

    for index, item in enumerate(items):
        if item.label in labels or item.object_id in selected_ids:
            items[index] = read(item.handle)
    return items


def names(session: Any, kind: str) -> list[TokenObject]:
    """Label and ID of all objects of one kind on the token; nothing else of them is read."""
    query = {Attribute.TOKEN: True, Attribute.CLASS: getattr(ObjectClass, kind.upper())}
    return [_read_names(handle) for handle in session.get_objects(query)]


def tell_private_keys(items: Iterable[TokenObject]) -> str:
    """The private keys among these, as a URI names them, for a message: ``the token has 'mail' (id=%02)``."""
    descriptions = []
    for item in items:
        if item.kind == "private_key":
            encoded_id = "".join(f"%{byte:02X}" for byte in bytes.fromhex(item.object_id))
            descriptions.append(f"{item.label!r} (id={encoded_id})")
    return f"the token has {', '.join(descriptions) or 'no private key'}"


def require_fitting(key: TokenObject) -> None:
    """Raise HalvesDiffer for a private key whose public half is not its own, as far as attributes show it.

    And KeyUnreadable for one that is not whole: no operation may be tried with it.
    """
    if key.unfinished:
        raise KeyUnreadable(
            f"the token has only a part of the private key {key.label!r} (ID {key.object_id}): writing it was "
            "interrupted. key_recovery, or private_key with this label, removes it and continues"
        )
    if key.problem is not None:
        raise HalvesDiffer(
            f"the public key stored for the key {key.label!r} (ID {key.object_id}) does not belong to it: "
            f"{key.problem}. It may have been substituted, which some tokens allow without a PIN, so the private key "
            "cannot be identified and is left unchanged. Remove the wrong public key and restore the right one under "
            "this ID, from the key's certificate, CSR or archive record"
        )


def _complete(private: TokenObject, public_objects: list[TokenObject]) -> TokenObject:
    """With its public key, and what is wrong with it; ``halves``: all public keys with its ID."""
    public_key = private.public_key
    if not public_key:
        public_keys = [public.public_key for public in public_objects if public.public_key]
        public_key = public_keys[0] if public_keys else None
    return replace(
        private,
        public_key=public_key,
        tells_public=private.public_key is not None,
        problem=_find_problem(private, public_objects),
    )


def _find_problem(private: TokenObject, public_objects: list[TokenObject]) -> str | None:
    distinct_keys = {(public.key_type, public.public_key or public.parameters) for public in public_objects}
    if len(distinct_keys) > 1:
        return "several different public keys on the token have its ID"

    for public in public_objects:
        if private.key_type and public.key_type and private.key_type != public.key_type:
            return (
                f"the private key is of the type {private.key_type}, and the public key of the type {public.key_type}"
            )
        curves = {_WORDS.get(text, text) for text in (private.parameters, public.parameters) if text}
        if len(curves) > 1:
            return "they are on different curves"
        if private.public_key and public.public_key and private.public_key != public.public_key:
            return "their public values differ"
    return None


def _read_names(handle: Any) -> TokenObject:
    attributes = read_attributes(handle, ("CLASS", "LABEL", "ID"))
    kind, label, object_id = _identify(attributes)
    return TokenObject(kind, label, object_id, key_type=None, attributes={}, public_key=None, handle=handle)


def _identify(attributes: dict[str, Any]) -> tuple[str, str, str]:
    kind = getattr(attributes.get("CLASS"), "name", "unknown").lower()
    label = str(attributes.get("LABEL") or "")
    object_id = bytes(attributes.get("ID") or b"").hex()
    return kind, label, object_id


def read(handle: Any, public_key: bytes | None = None) -> TokenObject:
    """One object of python-pkcs11, with its attributes read from the token.

    Args:
        public_key: DER SubjectPublicKeyInfo of a private key, where it is known and the token may not tell it.
    """
    attributes = read_attributes(handle, _ASKED)
    kind, label, object_id = _identify(attributes)
    key_type = getattr(attributes.get("KEY_TYPE"), "name", None)
    is_key = kind in ("private_key", "public_key", "secret_key")
    unfinished = kind == "private_key" and _lacks_numbers(key_type, attributes)

    flag_names = (*USES, *GUARDS) if is_key else GUARDS
    flags = {name.lower(): bool(attributes[name]) for name in flag_names if name in attributes}
    if kind in ("private_key", "public_key") and not unfinished:
        flags = claims.correct(handle, flags)
    if is_key:
        public_key = _read_public_key(key_type, attributes) or public_key

    return TokenObject(
        kind=kind,
        label=label,
        object_id=object_id,
        key_type=key_type,
        attributes=flags,
        public_key=public_key,
        handle=handle,
        parameters=bytes(attributes.get("EC_PARAMS") or b"").hex(),
        unfinished=unfinished,
    )


def _lacks_numbers(key_type: str | None, attributes: dict[str, Any]) -> bool:
    """Whether the token tells the first of a private key's numbers as empty; what it does not tell says nothing."""
    name = "MODULUS" if key_type == "RSA" else "EC_PARAMS"
    return name in attributes and not attributes[name]


def read_attributes(handle: Any, names: tuple[str, ...]) -> dict[str, Any]:
    """Those of the attributes that the token tells, by name."""
    names_by_number = {int(getattr(Attribute, name)): name for name in names if hasattr(Attribute, name)}
    try:
        values = handle.get_attributes([Attribute(number) for number in names_by_number])
    except (pkcs11.PKCS11Error, ValueError, NotImplementedError):
        # Some tokens fail the whole call if one attribute does not apply.
        return _read_singly(handle, names_by_number)
    return {names_by_number[int(number)]: value for number, value in values.items()}


def _read_singly(handle: Any, names_by_number: dict[int, str]) -> dict[str, Any]:
    values = {}
    for number, name in names_by_number.items():
        try:
            values[name] = handle[Attribute(number)]
        except (pkcs11.PKCS11Error, ValueError, NotImplementedError, IndexError):
            continue  # The object has no such attribute, or the token does not report it.
    return values


def _read_public_key(key_type: str | None, attributes: dict[str, Any]) -> bytes | None:
    """DER SubjectPublicKeyInfo from the attributes of a public key (or of an RSA private key, which has them too)."""
    if key_type == "RSA" and attributes.get("MODULUS") and attributes.get("PUBLIC_EXPONENT"):
        exponent = int.from_bytes(attributes["PUBLIC_EXPONENT"], "big")
        modulus = int.from_bytes(attributes["MODULUS"], "big")
        return _read_der(lambda: rsa.RSAPublicNumbers(exponent, modulus).public_key())

    curve_name = _WORDS.get(bytes(attributes.get("EC_PARAMS") or b"").hex())
    if curve_name is None or not attributes.get("EC_POINT"):
        return None
    return _read_point(curve_name, bytes(attributes["EC_POINT"]))


def _read_point(curve_name: str, value: bytes) -> bytes | None:
    # The standard requires an OCTET STRING, but some tokens return only its content.
    if value[:2] == b"\x04\x81" and value[2:3] == bytes([len(value) - 3]):
        point = value[3:]
    elif value[:1] == b"\x04" and len(value) > 2 and value[1] == len(value) - 2:
        point = value[2:]
    else:
        point = value

    algorithm = BY_WORD[curve_name]
    if curve_name.startswith("ec-"):
        return _read_der(lambda: ec.EllipticCurvePublicKey.from_encoded_point(algorithm.curve(), point))
    return _read_der(lambda: algorithm.keys("Public").from_public_bytes(point))


def _read_der(build_key: Callable[[], Any]) -> bytes | None:
    try:
        return bytes(build_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
    except ValueError:
        return None
