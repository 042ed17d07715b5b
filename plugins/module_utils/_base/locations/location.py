# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Key locations: the kind of store that each belongs to, its normal form, and the names that a rotation derives.

The controller and hosts both use this code. It only classifies and rewrites text; ``_pki/keys/reference.py`` validates
a path, and ``_base/locations/uri.py`` a URI, before a host uses it.
"""

from __future__ import annotations

import posixpath
import re
from abc import ABC, abstractmethod
from collections.abc import Mapping
from dataclasses import dataclass
from urllib.parse import unquote

from ..errors import KeyReferenceError
from ..formats import age_locations
from .capabilities import Capabilities

SUCCESSOR_SUFFIX = ".next"
_ROTATION_SUFFIX = re.compile(r"\.(?:next|[0-9a-f]{16})\Z")


def build_successor_name(name: str) -> str:
    """Return the path or label that a rotation's new key, certificate or CSR has until it is activated."""
    return name + SUCCESSOR_SUFFIX


def build_predecessor_name(name: str, key_id: str) -> str:
    """Return the path or label under which a replaced key, or its certificate or CSR, is kept."""
    return f"{name}.{key_id[:16]}"


def remove_rotation_suffix(name: str) -> str:
    """Return a path or label without the suffix of a successor or predecessor, if it has one."""
    return _ROTATION_SUFFIX.sub("", name)


def build_rotation_base(path: str, rotation_dir: str | None) -> str:
    """Return the path to which a rotation appends its suffixes for this file."""
    path = posixpath.normpath(path)
    if not rotation_dir:
        return path
    parent, name = posixpath.split(path)
    return posixpath.join(posixpath.normpath(rotation_dir), f"{posixpath.basename(parent)}_{name}")


@dataclass(frozen=True)
class StoreKind(ABC):
    """A kind of key store. Its subclass defines the form of its locations."""

    name: str
    capabilities: Capabilities

    @abstractmethod
    def matches(self, text: str) -> bool:
        """Return whether a location is of this kind; it may still be malformed."""

    def normalize(self, text: str) -> str:
        """Return the spelling in which a location is stored."""
        return text

    def identify(self, text: str) -> str:
        """Return a text that is equal for all spellings of a location, and for all ways to reach its store."""
        return self.normalize(text)

    def identify_store(self, text: str) -> str:
        """Return the part of ``identify`` that names the store. By default, a host has one store of each kind."""
        return f"{self.name}:"

    def list_hints(self, text: str) -> tuple[object, ...]:
        """Return what a location states in addition to its identity, with the most distinctive value first."""
        return ()

    def get_file(self, text: str) -> str | None:
        """Return the path of the file that holds the key, or None if no file does."""
        return None

    def get_name(self, text: str) -> str:
        """Return the part of a location that a rotation extends with a suffix."""
        return text

    def with_name(self, text: str, name: str) -> str:
        """Return the location with another value for the part that ``get_name`` returns."""
        return name

    def can_rename(self, text: str) -> bool:
        """Return whether a location selects its key by name, so that it can select the key's successor later."""
        return True

    def locate_by_name(self, text: str) -> str | None:
        """Return a location of the same key for which ``can_rename`` is true, or None if its name is unknown."""
        return text

    def locate_store(self, text: str) -> str:
        """Return the location without the key: the store, and how it is reached."""
        return f"{self.name}:"

    def with_access_of(self, text: str, other: str) -> str:
        """Return the location with what another one in the same store states about how to unlock it."""
        return text

    def selects(self, text: str, found: str) -> bool:
        """Return whether a location selects the key that a search has found at ``found``."""
        return text == found

    def locate_key(self, text: str, key_id: str) -> str:
        """Return the location at which the key with this ID is expected, once it has been found at ``text``."""
        return text

    def locate_successor(self, text: str, rotation_dir: str | None) -> str:
        """Return the location at which a key's successor waits."""
        return self.with_name(text, build_successor_name(self.get_name(text)))

    def locate_predecessor(self, text: str, key_id: str, rotation_dir: str | None) -> str:
        """Return the location at which a replaced key is kept."""
        return self.with_name(text, build_predecessor_name(self.get_name(text), key_id))

    def is_named_after(self, text: str, key_id: str) -> bool:
        """Return whether a location has the form that ``locate_predecessor`` returns for this key."""
        return self.get_name(text).endswith(build_predecessor_name("", key_id))


class _Files(StoreKind):
    """Absolute paths."""

    def matches(self, text: str) -> bool:
        return True

    def normalize(self, text: str) -> str:
        if not text.startswith("/"):
            return text
        return "/" + posixpath.normpath(text).lstrip("/")

    def get_file(self, text: str) -> str | None:
        return text

    def locate_successor(self, text: str, rotation_dir: str | None) -> str:
        return build_successor_name(build_rotation_base(text, rotation_dir))

    def locate_predecessor(self, text: str, key_id: str, rotation_dir: str | None) -> str:
        return build_predecessor_name(build_rotation_base(text, rotation_dir), key_id)


class _AgeIdentities(_Files):
    """A path with a suffix that selects an identity. A successor waits in a key file; predecessors stay in the file."""

    def matches(self, text: str) -> bool:
        return age_locations.is_identity(text)

    def get_file(self, text: str) -> str | None:
        return age_locations.get_file(text)

    def locate_key(self, text: str, key_id: str) -> str:
        return age_locations.locate(text, key_id)

    def locate_successor(self, text: str, rotation_dir: str | None) -> str:
        return super().locate_successor(age_locations.get_file(text), rotation_dir)

    def locate_predecessor(self, text: str, key_id: str, rotation_dir: str | None) -> str:
        return age_locations.locate(self.normalize(text), key_id)

    def is_named_after(self, text: str, key_id: str) -> bool:
        return text == age_locations.locate(text, key_id)


class _Tokens(StoreKind):
    """PKCS#11 URIs (RFC 7512). A rotation extends the label, which is the attribute ``object``."""

    _LABEL = re.compile(r"\A(?i:pkcs11):(?:[^?]*;)?object=([^;?]*)")
    _SELECTING_ATTRIBUTES = ("token", "serial", "label", "object_id")

    def matches(self, text: str) -> bool:
        return text.lower().startswith("pkcs11:")

    def identify(self, text: str) -> str:
        # Not at the top: key files need no token code.
        from . import uri

        return uri.identify(text)

    def identify_store(self, text: str) -> str:
        return self.identify(text).partition(";")[0]

    def list_hints(self, text: str) -> tuple[object, ...]:
        # Not at the top: key files need no token code.
        from . import uri

        try:
            key = uri.parse(text)
        except KeyReferenceError:
            return ()
        library_name = posixpath.basename(key.module_path or "")
        return (key.module_path, key.serial, library_name, key.manufacturer, key.model, key.object_id, key.pin_file)

    def get_name(self, text: str) -> str:
        label = self._LABEL.match(text)
        return unquote(label[1]) if label else ""

    def can_rename(self, text: str) -> bool:
        return self._remove_attributes(text, "id") == text

    def locate_by_name(self, text: str) -> str | None:
        return self._remove_attributes(text, "id") if self.get_name(text) else None

    def locate_store(self, text: str) -> str:
        return self._remove_attributes(text, "object", "id", "type")

    @staticmethod
    def _remove_attributes(text: str, *names: str) -> str:
        scheme, colon, rest = text.partition(":")
        path, separator, query = rest.partition("?")
        kept = [part for part in path.split(";") if part.partition("=")[0] not in names]
        return scheme + colon + ";".join(kept) + separator + query

    def with_access_of(self, text: str, other: str) -> str:
        _path, separator, query = other.partition("?")
        return text.partition("?")[0] + separator + query

    def with_name(self, text: str, name: str) -> str:
        # Not at the top: key files need no token code.
        from . import uri

        return uri.rename(text, name)

    def selects(self, text: str, found: str) -> bool:
        """A search reports all attributes of a key, and a URI may name only some. A malformed one selects nothing."""
        # Not at the top: key files need no token code.
        from . import uri

        try:
            wanted = uri.parse(text)
            actual = uri.parse(found)
        except KeyReferenceError:
            return False
        return all(getattr(wanted, name) in (None, getattr(actual, name)) for name in self._SELECTING_ATTRIBUTES)


FILE = _Files(
    "file",
    Capabilities(
        can_restore_previous_key=True, can_answer_challenges=True, has_permissions=True, unlocked_by="passphrase"
    ),
)
AGE = _AgeIdentities("age", Capabilities(holds_key_history=True, has_permissions=True))
TOKEN = _Tokens(
    "token",
    Capabilities(
        can_be_shared_by_hosts=True,
        enforces_key_attributes=True,
        holds_certificates=True,
        may_refuse_rotation=True,
        protection="token",
        wraps_keys=True,
        unlocked_by="pin",
    ),
)

#: A location has the first kind that matches it. Tasks process kinds in this order too, since tokens refuse most often.
KINDS: tuple[StoreKind, ...] = (TOKEN, AGE, FILE)


@dataclass(frozen=True)
class KeyLocation:
    """Where a private key is.

    Attributes:
        text: The location as it was written. For an age identity it includes the suffix.
    """

    kind: StoreKind
    text: str

    @classmethod
    def parse(cls, text: str) -> KeyLocation:
        """Classify a location. Text of no other kind counts as a file's path."""
        kind = next(kind for kind in KINDS if kind.matches(text))
        return cls(kind, text)

    @classmethod
    def of_item(cls, item: Mapping[str, object]) -> KeyLocation:
        """Return the location of the key in use that an item's options ``key`` and ``format`` name."""
        return cls.parse(age_locations.get_reference(item))

    @property
    def capabilities(self) -> Capabilities:
        """What the key's store can do."""
        return self.kind.capabilities

    @property
    def normal_form(self) -> str:
        """The spelling in which the location is stored. It still states how to reach the store."""
        return self.kind.normalize(self.text)

    @property
    def identity(self) -> str:
        """What is compared: the location without its spelling, and without a token's library and PIN source.

        One host may have two stores with the same name, so two of its items may have the same identity.
        """
        return self.kind.identify(self.text)

    @property
    def store_identity(self) -> str:
        """The same for the store that holds the key. The location may also be that of a token, without a key."""
        return self.kind.identify_store(self.text)

    @property
    def hints(self) -> tuple[object, ...]:
        """What else the location states. It distinguishes locations that have the same identity (spellings.py)."""
        return self.kind.list_hints(self.text)

    @property
    def file(self) -> str | None:
        """The path of the file that holds the key, or None if no file does."""
        return self.kind.get_file(self.text)

    @property
    def declared_key(self) -> str:
        """The value of an item's option ``key`` that covers this location: an age identity has that of its file."""
        return self.file or self.text

    @property
    def needs_pin(self) -> bool:
        """Whether a PIN unlocks the key, and the location does not name a file with that PIN."""
        return self.capabilities.unlocked_by == "pin" and "pin-source=" not in self.text

    @property
    def is_successor(self) -> bool:
        """Whether the location is named like a successor's."""
        return self.kind.get_name(self.text).endswith(SUCCESSOR_SUFFIX)

    def is_named_after(self, key_id: str) -> bool:
        """Return whether the key with this ID would be kept here once it is replaced."""
        return self.kind.is_named_after(self.text, key_id)

    def is_predecessor(self, key_id: str) -> bool:
        """Return whether the location alone shows that this key is replaced. An age identity's never changes."""
        return self.is_named_after(key_id) and not self.capabilities.holds_key_history

    @property
    def may_have_other_users(self) -> bool:
        """Whether other hosts may use the key object at this location. A successor is unused until its switch."""
        return self.capabilities.can_be_shared_by_hosts and not self.is_successor

    @property
    def without_rotation_suffix(self) -> str:
        """The location without the suffix of a successor or predecessor, if it has one."""
        name = self.kind.get_name(self.text)
        base_name = remove_rotation_suffix(name)
        return self.text if base_name == name else self.kind.with_name(self.text, base_name)

    @property
    def identity_in_use(self) -> str:
        """The identity of the key in use, also if this location is that of its successor or a predecessor."""
        return KeyLocation.parse(self.without_rotation_suffix).identity

    @property
    def with_lower_case_scheme(self) -> str:
        """The location with its scheme, if it has one, in lower case. Case does not matter there (RFC 3986)."""
        if self.file is not None:
            return self.text
        scheme, colon, rest = self.text.partition(":")
        return scheme.lower() + colon + rest

    def selects(self, found: str) -> bool:
        """Return whether this location selects the key that a search has found at ``found``."""
        return self.kind.selects(self.text, found)

    def locate_key(self, key_id: str) -> str:
        """Return the location at which the key with this ID is expected. It differs for each key of one file."""
        return self.kind.locate_key(self.text, key_id)

    def locate_successor(self, rotation_dir: str | None = None) -> str:
        """Return the location at which this key's successor waits."""
        return self.kind.locate_successor(self.text, rotation_dir)

    def locate_predecessor(self, key_id: str, rotation_dir: str | None = None) -> str:
        """Return the location at which a key that this one has replaced is kept."""
        return self.kind.locate_predecessor(self.text, key_id, rotation_dir)

    def locate_key_in_use(self, key_id: str) -> str:
        """Return the location that receipts and the vault record for the key in use, which has this ID."""
        return self.locate_predecessor(key_id) if self.capabilities.holds_key_history else self.text


def normalize(text: str) -> str:
    """Return the normal form of a location."""
    return KeyLocation.parse(text).normal_form


def can_be_shared(text: str) -> bool:
    """Return whether a location is in a store that several hosts can use, such as a token."""
    return KeyLocation.parse(text).capabilities.can_be_shared_by_hosts
