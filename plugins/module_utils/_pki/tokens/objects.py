# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the objects of a token in one pass: their public attributes, and never a sensitive value.

- A private key's public key, and thus its key ID, is found by the same ID (PKCS#11 section 4.5). Nothing binds the two,
  and some tokens let public objects be replaced without a PIN. A mismatch that the attributes show is in ``problem``;
  they cannot distinguish two points of one curve (_pki/keys/token_key_match.py).
- An empty ID links nothing. Such a key gets its public key by a proof (_pki/keys/token_label_pairs.py).
- A private key whose writing was interrupted has its label and usage but no key material, and SoftHSM crashes when it
  is used. It is ``unfinished``, and ``require_consistent_key`` rejects it.
- Private objects are missing without a login.
- Attributes that tokens misreport are corrected (claims.py).
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

from ..._base.algorithms import BY_NAME
from ..._base.errors import HalvesDiffer, KeyUnreadable, TokenError, record_missing_library
from . import claims, deviations

try:
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
    from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
except ImportError as error:
    record_missing_library(error)

try:
    import pkcs11
    from pkcs11 import Attribute, ObjectClass
except ImportError:
    pkcs11 = None

#: The label of incomplete keys and test keys.
UNFINISHED = "keyops-unfinished"
#: The label of objects that are being destroyed (leftovers.py).
REMOVED = "keyops-removed"
#: The start of the labels of a rehearsal's keys.
REHEARSAL = "keyops-test-"
#: The size of the random tag that may follow either label (_lifecycle/key_access/leftover_notes.py).
TAG_BYTES = 6
_TAGGED_LABEL = re.compile(f"({UNFINISHED}|{REMOVED})-([0-9a-f]{{{2 * TAG_BYTES}}})")
#: The attributes that permit an operation with a key.
USES = ("ENCRYPT", "DECRYPT", "SIGN", "SIGN_RECOVER", "VERIFY", "VERIFY_RECOVER", "WRAP", "UNWRAP", "DERIVE")
#: The attributes that protect an object.
PROTECTIONS = (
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
_PUBLIC_KEY_ATTRIBUTES = ("MODULUS", "PUBLIC_EXPONENT", "EC_PARAMS", "EC_POINT")
#: These are read in one call, because each call to a token is slow.
_ALL_ATTRIBUTES = ("CLASS", "LABEL", "ID", "KEY_TYPE", *USES, *PROTECTIONS, *_PUBLIC_KEY_ATTRIBUTES)


def _index_curves() -> dict[str, str]:
    """Return the names of the elliptic curve algorithms, by their PKCS#11 EC_PARAMS in hex."""
    curves = {}
    for name, algorithm in BY_NAME.items():
        for parameters in algorithm.parameters:
            curves[parameters] = name
    return curves


_CURVES_BY_PARAMETERS = _index_curves()


@dataclass(frozen=True)
class TokenObject:
    """One object of a token.

    Attributes:
        kind: ``private_key``, ``public_key``, ``secret_key``, ``certificate``, ``data`` or another class's name.
        object_id: The ID in lower-case hex.
        key_type: The PKCS#11 key type, such as ``RSA``; None if the object is not a key.
        attributes: The attributes in ``USES`` and ``PROTECTIONS`` that the token reports, in lower case (see
            claims.py).
        public_key: The DER SubjectPublicKeyInfo of a private or public key, if the token reports it.
        handle: The python-pkcs11 object.
        parameters: EC_PARAMS in hex.
        holds_public_key: Whether a private key object itself holds its public key (RSA).
        problem: Why the public key object does not match this private key; None if no mismatch is visible.
        unfinished: Whether the token reports a private key's key material as empty. Such a key must not be used.
    """

    kind: str
    label: str
    object_id: str
    key_type: str | None
    attributes: Mapping[str, bool]
    public_key: bytes | None
    handle: Any = field(repr=False, compare=False)
    parameters: str = field(default="", repr=False, compare=False)
    holds_public_key: bool = field(default=False, repr=False, compare=False)
    problem: str | None = field(default=None, compare=False)
    unfinished: bool = field(default=False, compare=False)

    @property
    def key_id(self) -> str | None:
        """The SHA-256 of the DER SubjectPublicKeyInfo in hex, if the public key is known."""
        return hashlib.sha256(self.public_key).hexdigest() if self.public_key else None

    @cached_property
    def value(self) -> bytes:
        """The content of a certificate or data object, which is read on first use."""
        return bytes(read_attributes(self.handle, ("VALUE",)).get("VALUE") or b"")

    @property
    def has_temporary_label(self) -> bool:
        """Whether the label marks the object as being created or destroyed."""
        return split_label(self.label)[0] in (UNFINISHED, REMOVED)

    @property
    def is_marked_removed(self) -> bool:
        """Whether the label marks the object as being destroyed."""
        return split_label(self.label)[0] == REMOVED


def split_label(label: str) -> tuple[str, str]:
    """Return a label without its tag, and the tag. Only a temporary label can have one."""
    match = _TAGGED_LABEL.fullmatch(label)
    return (match[1], match[2]) if match else (label, "")


def survey(session: Any, labels: Collection[str] | None = None) -> list[TokenObject]:
    """Return all token objects that this session can see, in the token's order.

    Args:
        labels: To save time, read in full only the objects with these labels and those that share an ID with them.
            A label includes its tagged forms. The others have only their kind, label and ID.
    """
    handles = _search(session, {Attribute.TOKEN: True})
    items = [read(handle) for handle in handles] if labels is None else _read_selected(handles, labels)
    return _attach_public_keys(items)


def read_by_id(session: Any, object_id: str) -> list[TokenObject]:
    """Return what ``survey`` would for the objects with this hexadecimal ID, without reading any others."""
    handles = _search(session, {Attribute.TOKEN: True, Attribute.ID: bytes.fromhex(object_id)})
    return _attach_public_keys([read(handle) for handle in handles])


def _attach_public_keys(items: list[TokenObject]) -> list[TokenObject]:
    """Complete each private key with the public key objects of the same ID."""
    public_keys_by_id: dict[str, list[TokenObject]] = {}
    for item in items:
        if item.kind == "public_key" and item.object_id and not item.is_marked_removed:
            public_keys_by_id.setdefault(item.object_id, []).append(item)

    for index, item in enumerate(items):
        if item.kind == "private_key":
            items[index] = _attach_public_key(item, public_keys_by_id.get(item.object_id, []))
    return items


def _read_selected(handles: list[Any], labels: Collection[str]) -> list[TokenObject]:
    """Read every object's kind, label and ID, and all attributes of those with these labels or the same IDs."""
    items = [_read_names(handle) for handle in handles]
    labels = {*labels, *(item.label for item in items if split_label(item.label)[0] in labels)}
    selected_ids = set()
    for item in items:
        if item.label in labels and item.object_id:
            selected_ids.add(item.object_id)

    for index, item in enumerate(items):
        if item.label in labels or item.object_id in selected_ids:
            items[index] = read(item.handle)
    return items


def list_names(session: Any, kind: str) -> list[TokenObject]:
    """Return all token objects of one kind, with only their label and ID."""
    query = {Attribute.TOKEN: True, Attribute.CLASS: getattr(ObjectClass, kind.upper())}
    return [_read_names(handle) for handle in _search(session, query)]


def _search(session: Any, query: dict[Any, Any]) -> list[Any]:
    """Return the matching objects, each once: a key that a library lists twice must not pass for its own copy."""
    return list({found.handle: found for found in session.get_objects(query)}.values())


def require_unique_handles(session: Any) -> None:
    """Raise TokenError if a new object could get the handle of an existing key, which would be changed in its place."""
    if not deviations.find(session.token).repeats_handles:
        return
    numbers = [found.handle for found in session.get_objects({Attribute.TOKEN: True})]
    if numbers and 1 not in numbers:
        raise TokenError(
            "the token's library cannot safely create objects in the task that has removed its oldest one; run again"
        )


def advise_selection(matches: Iterable[TokenObject]) -> str:
    """Return the remedy for a URI that matches all these private keys."""
    if all(key.object_id for key in matches):
        return "name one by its id="
    return "give each pair its own label or ID with the token's own tool, and name one by that"


def describe_private_keys(items: Iterable[TokenObject]) -> str:
    """Describe the private keys among these objects for a message: ``the token has 'mail' (id=%02)``."""
    descriptions = []
    for item in items:
        if item.kind == "private_key":
            encoded_id = "".join(f"%{byte:02X}" for byte in bytes.fromhex(item.object_id))
            descriptions.append(f"{item.label!r} (id={encoded_id})" if encoded_id else f"{item.label!r} (no ID)")
    return f"the token has {', '.join(descriptions) or 'no private key'}"


def require_consistent_key(key: TokenObject) -> None:
    """Check that a private key is complete and, as far as attributes show, matches its public key object.

    Raises:
        KeyUnreadable: The key is incomplete, and no operation may be tried with it.
        HalvesDiffer: The public key does not match.
    """
    if key.unfinished:
        raise KeyUnreadable(
            f"the token has only a part of the private key {key.label!r} (ID {key.object_id}): writing it was "
            "interrupted. key_recovery, or private_key with this label, removes it and continues"
        )
    if key.problem is not None:
        link = "ID" if key.object_id else "label"
        raise HalvesDiffer(
            f"the public key stored for the key {key.label!r} (ID {key.object_id or 'empty'}) does not belong to it: "
            f"{key.problem}. It may have been substituted, which some tokens allow without a PIN, so the private key "
            "cannot be identified and is left unchanged. Remove the wrong public key and restore the right one under "
            f"this {link}, from the key's certificate, CSR or archive record"
        )


def _attach_public_key(private: TokenObject, public_objects: list[TokenObject]) -> TokenObject:
    """Return the private key with its public key filled in from the objects with its ID, noting any mismatch."""
    public_key = private.public_key
    if not public_key:
        public_keys = [public.public_key for public in public_objects if public.public_key]
        public_key = public_keys[0] if public_keys else None
    return replace(
        private,
        public_key=public_key,
        holds_public_key=private.public_key is not None,
        problem=find_mismatch(private, public_objects),
    )


def find_mismatch(private: TokenObject, public_objects: list[TokenObject]) -> str | None:
    """Return why the public key objects with a private key's ID do not match that key, or None."""
    distinct_keys = {(public.key_type, public.public_key or public.parameters) for public in public_objects}
    if len(distinct_keys) > 1:
        return "several different public keys on the token have its ID"

    for public in public_objects:
        if private.key_type and public.key_type and private.key_type != public.key_type:
            return (
                f"the private key is of the type {private.key_type}, and the public key of the type {public.key_type}"
            )
        curves = {_CURVES_BY_PARAMETERS.get(text, text) for text in (private.parameters, public.parameters) if text}
        if len(curves) > 1:
            return "they are on different curves"
        if private.public_key and public.public_key and private.public_key != public.public_key:
            return "their public values differ"
    return None


def _read_names(handle: Any) -> TokenObject:
    """Read only an object's kind, label and ID."""
    attributes = read_attributes(handle, ("CLASS", "LABEL", "ID"))
    kind, label, object_id = _identify(attributes)
    return TokenObject(kind, label, object_id, key_type=None, attributes={}, public_key=None, handle=handle)


def _identify(attributes: dict[str, Any]) -> tuple[str, str, str]:
    """Return a token object's class (such as ``private_key``), label, and ID in hex."""
    kind = getattr(attributes.get("CLASS"), "name", "unknown").lower()
    label = str(attributes.get("LABEL") or "")
    object_id = bytes(attributes.get("ID") or b"").hex()
    return kind, label, object_id


def read(handle: Any, public_key: bytes | None = None) -> TokenObject:
    """Read the public attributes of one python-pkcs11 object from the token.

    Args:
        public_key: The key's DER SubjectPublicKeyInfo, which is used if the token does not report one.
    """
    attributes = read_attributes(handle, _ALL_ATTRIBUTES)
    kind, label, object_id = _identify(attributes)
    key_type = getattr(attributes.get("KEY_TYPE"), "name", None)
    is_key = kind in ("private_key", "public_key", "secret_key")
    unfinished = kind == "private_key" and _lacks_key_material(key_type, attributes)

    flag_names = (*USES, *PROTECTIONS) if is_key else PROTECTIONS
    flags = {name.lower(): bool(attributes[name]) for name in flag_names if name in attributes}
    if kind in ("private_key", "public_key") and not unfinished:
        flags = claims.correct_attributes(handle, flags)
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


def _lacks_key_material(key_type: str | None, attributes: dict[str, Any]) -> bool:
    """Return whether the token reports a private key's modulus or curve as empty. An unreported one does not count."""
    name = "MODULUS" if key_type == "RSA" else "EC_PARAMS"
    return name in attributes and not attributes[name]


def read_attributes(handle: Any, names: tuple[str, ...]) -> dict[str, Any]:
    """Return, by name, those of the requested attributes that the token reports for an object."""
    names_by_number = {int(getattr(Attribute, name)): name for name in names if hasattr(Attribute, name)}
    if deviations.find(handle.session.token).truncates_batch_reads:
        return _read_attributes_one_by_one(handle, names_by_number)
    try:
        values = handle.get_attributes([Attribute(number) for number in names_by_number])
    except (pkcs11.PKCS11Error, ValueError, NotImplementedError):
        # Some tokens fail the whole call if one attribute does not apply.
        return _read_attributes_one_by_one(handle, names_by_number)
    return {names_by_number[int(number)]: value for number, value in values.items()}


def _read_attributes_one_by_one(handle: Any, names_by_number: dict[int, str]) -> dict[str, Any]:
    values = {}
    for number, name in names_by_number.items():
        try:
            values[name] = handle[Attribute(number)]
        except (pkcs11.PKCS11Error, ValueError, NotImplementedError, IndexError):
            continue  # The object has no such attribute, or the token does not report it.
    return values


def _read_public_key(key_type: str | None, attributes: dict[str, Any]) -> bytes | None:
    """Return the DER SubjectPublicKeyInfo from the attributes of a public key or an RSA private key."""
    if key_type == "RSA" and attributes.get("MODULUS") and attributes.get("PUBLIC_EXPONENT"):
        exponent = int.from_bytes(attributes["PUBLIC_EXPONENT"], "big")
        modulus = int.from_bytes(attributes["MODULUS"], "big")
        return _encode_public_key(lambda: rsa.RSAPublicNumbers(exponent, modulus).public_key())

    curve_name = _CURVES_BY_PARAMETERS.get(bytes(attributes.get("EC_PARAMS") or b"").hex())
    if curve_name is None or not attributes.get("EC_POINT"):
        return None
    return _convert_ec_point(curve_name, bytes(attributes["EC_POINT"]))


def _convert_ec_point(curve_name: str, value: bytes) -> bytes | None:
    """Convert an EC_POINT attribute to a DER SubjectPublicKeyInfo, or return None if the point is invalid."""
    # The standard requires an OCTET STRING, but some tokens return only its content.
    if value[:2] == b"\x04\x81" and value[2:3] == bytes([len(value) - 3]):
        point = value[3:]
    elif value[:1] == b"\x04" and len(value) > 2 and value[1] == len(value) - 2:
        point = value[2:]
    else:
        point = value

    algorithm = BY_NAME[curve_name]
    if curve_name.startswith("ec-"):
        return _encode_public_key(lambda: ec.EllipticCurvePublicKey.from_encoded_point(algorithm.curve(), point))
    # Ed25519 or X25519 (RFC 8410 section 4). The library would only check the size, and refuses both in FIPS mode.
    if len(point) != 32:
        return None
    return bytes.fromhex(f"302a3005{algorithm.parameters[0]}032100") + point


def _encode_public_key(build_key: Callable[[], Any]) -> bytes | None:
    """Build a public key and return its DER SubjectPublicKeyInfo, or None if its point or modulus is invalid."""
    try:
        return bytes(build_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
    except ValueError:
        return None
