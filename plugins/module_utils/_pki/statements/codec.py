# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The codec of all signed statements: canonical JSON in a DSSE envelope (docs/formats.md, "Signed statements").

A statement type is a frozen dataclass, and its annotations are its schema: ``bytes`` is base64, ``tuple[X, ...]`` is a
list, a dataclass is an object, and ``Annotated`` adds a validator or a ``Codec``. Every member is required, and no
other is accepted.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, fields, is_dataclass
from typing import Annotated, Any, ClassVar, NamedTuple, TypeVar, get_args, get_origin, get_type_hints

from ..._base.errors import ApprovalMismatch, FormatError, RecoveryError, UnknownVersion
from ..._base.formats import canonical, dsse, times
from ..._base.formats.canonical import check_digest
from ..._base.formats.names import check_name
from ..keys import public_keys

_Parsed = TypeVar("_Parsed", bound="Document")
_Self = TypeVar("_Self", bound="Statement")


def check_reason(reason: str) -> None:
    """Raise FormatError, naming the option, unless the reason is one line that is safe to display."""
    check_name(reason, "reason", max_length=500)


def _check_optional_digest(text: str) -> None:
    if text:
        check_digest(text)


Digest = Annotated[str, check_digest]
DigestOrEmpty = Annotated[str, _check_optional_digest]
Nonce = Annotated[str, lambda text: check_digest(text, 32)]
Time = Annotated[str, times.parse]
Label = Annotated[str, lambda text: check_name(text, "a name")]
Reason = Annotated[str, check_reason]


def since(version: int, default: object) -> Any:
    """Declare a dataclass field that a JSON format has only from this version on; earlier ones get ``default``."""
    # pylint: disable-next=invalid-field-call
    return field(default=default, repr=not isinstance(default, bytes), metadata={"since": version})


@dataclass(frozen=True)
class Head:
    """The number and digest of the latest event in the event log; 0 and zeros for an empty log."""

    number: int
    digest: Digest


class Document:
    """A JSON object whose member ``format`` is ``keyops-<FORMAT>/<version>``, for versions from 1 to ``LATEST``."""

    FORMAT: ClassVar[str]
    LATEST: ClassVar[int] = 1

    def choose_version(self) -> int:
        """Return the format version in which to serialize this document."""
        return self.LATEST

    def validate(self, version: int) -> None:
        """Raise FormatError if a parsed document's fields contradict each other or its format version."""

    def dump(self) -> bytes:
        """Serialize the document as canonical JSON."""
        version = self.choose_version()
        members = get_codec(type(self), version).dump(self)
        return canonical.dumps({"format": f"keyops-{self.FORMAT}/{version}", **members})

    def compute_id(self) -> str:
        """Return the document's ID: the SHA-256 of its canonical JSON."""
        return canonical.hash_bytes(self.dump())

    @classmethod
    def parse(cls: type[_Parsed], data: bytes) -> _Parsed:
        """Parse and validate canonical JSON, or raise UnknownVersion or another FormatError."""
        members = canonical.loads(data)
        known = [f"keyops-{cls.FORMAT}/{version + 1}" for version in range(cls.LATEST)]
        if not isinstance(members, dict):
            raise FormatError(f"{known[0]}: not an object")

        stated = members.pop("format", None)
        if stated not in known:
            raise UnknownVersion(f"{' or '.join(known)} was expected, but the object's format is {str(stated)[:40]!r}")

        version = known.index(stated) + 1
        document = get_codec(cls, version).load(members)
        document.validate(version)
        return document


class Statement(Document):
    """A signed document. The signature covers the payload type, so no statement passes for one of another type."""

    PAYLOAD_TYPE: ClassVar[str]

    def sign(self, signing_key: Any, *, pkcs1: bool = False) -> bytes:
        """Sign the statement with a private key, and return the DSSE envelope. For ``pkcs1``, see dsse.py."""
        return dsse.sign(self.dump(), self.PAYLOAD_TYPE, signing_key, pkcs1=pkcs1)

    def require(self, expected: Mapping[str, object]) -> None:
        """Raise ApprovalMismatch unless the statement's members have the expected values."""
        for name, expected_value in expected.items():
            value = getattr(self, name)
            if value != expected_value:
                label = name.removesuffix("_id")
                raise ApprovalMismatch(f"the {self.FORMAT} was given for the {label} {value}, not for {expected_value}")

    @classmethod
    def verify(cls: type[_Self], envelope: bytes, signer: Any, **expected: object) -> _Self:
        """Verify a DSSE envelope with a DER certificate or a public key object, and return the statement.

        Raises:
            SignatureInvalid: The signature does not verify.
            ApprovalMismatch: A member does not have its ``expected`` value.
            FormatError: The envelope or the statement is malformed.
        """
        verify = public_keys.verify if isinstance(signer, bytes) else dsse.verify_with_key
        payload = verify(envelope, cls.PAYLOAD_TYPE, signer)
        statement = cls.parse(payload)
        statement.require(expected)
        return statement

    @classmethod
    def iter_verified(cls: type[_Self], envelopes: Iterable[bytes], signer: Any, **expected: object) -> Iterator[_Self]:
        """Yield the statements that verify. A vault has many writers, so an invalid one must not hide the others."""
        for envelope in envelopes:
            with contextlib.suppress(FormatError, RecoveryError):
                yield cls.verify(envelope, signer, **expected)

    @classmethod
    def read_unverified(cls: type[_Self], envelope: bytes) -> _Self:
        """Return the statement in a DSSE envelope without verifying its signature, or raise FormatError."""
        return cls.parse(dsse.read_unverified_payload(envelope, cls.PAYLOAD_TYPE))

    @classmethod
    def iter_unverified(cls: type[_Self], envelopes: Iterable[bytes]) -> Iterator[_Self]:
        """Yield the statements in the well-formed DSSE envelopes, without verifying them."""
        for envelope in envelopes:
            with contextlib.suppress(FormatError):
                yield cls.read_unverified(envelope)


class Codec(NamedTuple):
    """A converter to and from JSON. ``load`` receives a value of ``json_type``, and may raise FormatError."""

    json_type: type
    load: Callable[[Any], Any]
    dump: Callable[[Any], Any]


def _build_codec(hint: Any, version: int) -> Codec:
    """Build the JSON converter for a type annotation in one version of a format."""
    if get_origin(hint) is Annotated:
        plain, rule = get_args(hint)
        return rule if isinstance(rule, Codec) else _build_validating_codec(plain, rule)
    if get_origin(hint) is tuple:
        return _build_list_codec(_build_codec(get_args(hint)[0], version))
    if is_dataclass(hint):
        return _build_object_codec(hint, version)
    if hint is bytes:
        return Codec(str, canonical.decode_base64, canonical.encode_base64)
    # The items of a ``list[...]`` or ``dict[...]`` are stored as they are, and are not validated.
    json_type = get_origin(hint) or hint
    return Codec(json_type, _return_unchanged, _return_unchanged)


#: Return the cached codec for a type annotation and a format version.
get_codec: Callable[[Any, int], Codec] = functools.cache(_build_codec)


def _return_unchanged(value: Any) -> Any:
    return value


def _build_validating_codec(json_type: type, validate: Callable[[Any], object]) -> Codec:
    """Build a JSON converter that leaves values unchanged, but validates them on loading."""

    def load(value: Any) -> Any:
        """Validate a JSON value, and return it."""
        validate(value)
        return value

    return Codec(json_type, load, _return_unchanged)


def _build_list_codec(item: Codec) -> Codec:
    """Build the converter between a JSON list and a tuple, from that of one item."""

    def load(values: list[Any]) -> tuple[Any, ...]:
        """Convert a JSON list to a tuple, checking each item."""
        if any(value.__class__ is not item.json_type for value in values):
            raise FormatError("an item of a list has the wrong type")
        return tuple(map(item.load, values))

    def dump(values: Iterable[Any]) -> list[Any]:
        """Convert values to a JSON list."""
        return list(map(item.dump, values))

    return Codec(list, load, dump)


def _build_object_codec(kind: Any, version: int) -> Codec:
    """Build the JSON converter for a dataclass, with the fields that this format version stores."""
    hints = get_type_hints(kind, include_extras=True)
    members = {}
    for member in fields(kind):
        if member.metadata.get("stored", True) and member.metadata.get("since", 1) <= version:
            members[member.name] = _build_codec(hints[member.name], version)
    json_types = {name: codec.json_type for name, codec in members.items()}

    def load(value: Any) -> Any:
        """Validate a JSON object, and convert it to the dataclass."""
        canonical.check_fields(value, json_types, kind.__name__)
        arguments = {name: codec.load(value[name]) for name, codec in members.items()}
        return kind(**arguments)

    def dump(value: Any) -> dict[str, Any]:
        """Convert a dataclass instance to a JSON object."""
        return {name: codec.dump(getattr(value, name)) for name, codec in members.items()}

    return Codec(dict, load, dump)
