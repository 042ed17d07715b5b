# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What private_key needs from a key store, and the values that they exchange."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Hashable, Sequence
from dataclasses import dataclass, field
from typing import Optional, Protocol

from ..._base.algorithms import DEFAULT_BY_USAGE
from ..._base.fs import safe_files
from ..._base.locations.location import StoreKind
from ..._base.messages import Message
from ..._base.model import KeyFacts, Receipt
from ..._protocol.common import Presealing
from ..._protocol.private_key import KeyItem, StoreDetails
from ..key_access import key_removal


@dataclass(frozen=True)
class KeySpec:
    """The desired state of a key: one validated item of the option ``keys``.

    Attributes:
        usage: May be empty with ``state: absent``.
        algorithm: If empty, an existing key may have any algorithm, and a new key gets the default.
        mode, owner, group: None leaves the key file's value unchanged.
        certificate: The path of the key's certificate; ``is_bundle`` is true if that is the key file itself.
        certificates: The paths of further certificates and CSRs, which are usage evidence if the key is removed.
        path: Set by a store that keeps the key in a file. Certificates in that directory are usage evidence too.
        has_lost_key: Set by a store that knows that an archived key is missing at this location.
        banned: The task's locations whose missing keys are banned, and therefore not lost.
        details: Set by a store whose result rows have further members: their values for a new key.
        store_options: Set by a store for its own use.
        presealing: How to seal a new key that the store will not release later.
        is_archived_next: The task fails unless a new key can be archived.
    """

    key: str
    kind: StoreKind
    state: str
    usage: str
    algorithm: str
    regenerate: str
    passphrase: str | None = field(repr=False)
    mode: int | None
    owner: str | None
    group: str | None
    destroy_unarchived: bool
    lost: str
    certificate: str | None = None
    is_bundle: bool = False
    certificates: tuple[str, ...] = ()
    path: str = ""
    has_lost_key: bool = False
    banned: frozenset[str] = frozenset()
    details: StoreDetails = field(default_factory=StoreDetails, compare=False)
    store_options: object = field(default=None, repr=False, compare=False)
    presealing: Presealing | None = field(default=None, repr=False, compare=False)
    is_archived_next: bool = False

    @property
    def new_algorithm(self) -> str:
        """The algorithm of a newly generated key."""
        return self.algorithm or DEFAULT_BY_USAGE[self.usage]


@dataclass(frozen=True)
class ExistingKey:
    """A key that a store has found or generated.

    Attributes:
        usage: The usage stored in the key or, if a tool has dropped that, in this host's archive receipt.
        file: The key's file, if the store has permissions.
        encrypted: Whether it has a passphrase; None if the store has no passphrases.
        signing_proof: A new signing key's proof of possession. Without it, the controller asks in one more call.
        details: Further members of the key's result row.
        handle: For the store's own use.
        is_archivable: Whether the rules for archiving were asked about a key file, and accept its declared usage.
        archive_refusal: Why they do not, if they were asked.
    """

    facts: KeyFacts
    usage: str | None
    receipt: Receipt | None = None
    file: safe_files.ExistingFile | None = None
    encrypted: bool | None = None
    signing_proof: bytes | None = field(default=None, repr=False)
    details: StoreDetails = field(default_factory=StoreDetails, compare=False)
    handle: object = field(default=None, repr=False, compare=False)
    is_archivable: bool = False
    archive_refusal: str | None = None

    @property
    def required_file(self) -> safe_files.ExistingFile:
        """The key file's content, mode and owner; raise AssertionError if the key has no file."""
        if self.file is None:
            raise AssertionError("only keys in files come here")
        return self.file


@dataclass(frozen=True)
class PlannedAction:
    """The planned action for one key.

    Attributes:
        action: ``create``, ``keep``, ``adjust`` (``needs_adjustment``), ``replace``, ``remove``, ``none``, ``lose``
            (an archived key is missing, so nothing is done), or ``leave`` (a key to remove has to stay).
        removal, permit: For ``replace`` and ``remove``, the risk of destroying the existing key, and the permission.
    """

    spec: KeySpec
    existing: ExistingKey | None
    action: str
    advice: tuple[Message, ...] = ()
    removal: key_removal.Removal | None = None
    permit: key_removal.Permit | None = None

    @property
    def required_permit(self) -> key_removal.Permit:
        """The authorization to destroy the existing key, which must have been granted."""
        if self.permit is None:
            raise AssertionError("no key is destroyed without a permit")
        return self.permit

    @property
    def required_key(self) -> ExistingKey:
        """The existing key that the action applies to; raise AssertionError if there is none."""
        if self.existing is None:
            raise AssertionError("only actions on an existing key come here")
        return self.existing

    @property
    def relies_on_archive(self) -> bool:
        """Whether the action destroys a key that must stay recoverable from its archive."""
        return self.removal is not None and self.removal.needs_archive


#: The decision that took effect, and the key that exists afterwards.
AppliedDecision = tuple[PlannedAction, Optional[ExistingKey]]


class GeneratingStore(Protocol):
    """A store in which keys are generated and removed. Only ``apply_decisions`` may create or destroy a key.

    The methods are called in this order. A subclass needs only the three abstract ones.
    """

    def identify_location(self, key: str) -> Hashable:
        """Validate a location, and return a value that is equal for all spellings of it."""
        return key

    def complete_spec(self, spec: KeySpec, item: KeyItem) -> KeySpec:
        """Validate the item's options that only this store knows, and return the spec with them."""
        return spec

    def expand_specs(self, specs: Sequence[KeySpec], expected: Collection[str]) -> list[list[KeySpec]]:
        """Return for each spec those of all keys that it stands for, starting with the one that its row reports.

        ``expected`` has the locations at which the vault expects archived keys.
        """
        return [[spec] for spec in specs]

    @abstractmethod
    def find_existing_keys(self, specs: Sequence[KeySpec]) -> list[ExistingKey | None]:
        """Return the existing key, or None, at each location. It is called once, with all the store's specs."""

    def list_namesakes(self, spec: KeySpec) -> list[str]:
        """Return the key's location in each other attached store with the same name. Those hold other keys."""
        return []

    def list_protection_differences(self, spec: KeySpec, existing: ExistingKey) -> list[str]:
        """Describe how the key's format, encryption or attributes differ from the desired ones."""
        return []

    def list_access_messages(self, spec: KeySpec, existing: ExistingKey) -> list[Message]:
        """Return messages about who can access a key that is kept."""
        return []

    def needs_adjustment(self, spec: KeySpec, existing: ExistingKey) -> bool:
        """Return whether the key needs another mode, owner or group, or the store another certificate of it."""
        return False

    def check_decision(self, decision: PlannedAction) -> None:
        """Raise an error if a key's planned action cannot be applied safely."""
        return

    @abstractmethod
    def apply_decisions(self, decisions: Sequence[PlannedAction]) -> list[AppliedDecision]:
        """Apply the planned actions, and return their results. A key is destroyed only with ``required_permit``."""

    @abstractmethod
    def build_signing_proof(self, spec: KeySpec, existing: ExistingKey) -> bytes | None:
        """Sign a proof of possession with the key (signing_proof.py); return None if its type is not used to sign."""
