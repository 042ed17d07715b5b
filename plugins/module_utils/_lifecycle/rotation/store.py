# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a rotation needs from a kind of key store.

A store only finds, renames and destroys keys. key_switch.py and key_restore.py decide when, keep the state files, and
move the certificate and the CSR. A store that inherits from a protocol gets the methods that are not abstract.

Every method that writes can be killed at any point and is then called again, and no key may be lost by that.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Protocol

from ..._base import messages
from ..._base.algorithms import NONSIGNING, can_only_sign
from ..._base.errors import OptionError
from ..._base.locations.location import KeyLocation
from ..._base.model import KeyFacts
from ..._base.remedies import Remedy
from ..._pki.keys import usage_attribute
from ..._protocol.key_rotation import KeyItem, OldKeyFacts
from ..key_access import key_removal, removal_evidence
from ..key_access.key_removal import Permit
from ..key_access.removal_evidence import RemovalEvidence
from .rotation_files import PendingSwitch, RotationPaths


@dataclass(frozen=True)
class StoredKey:
    """A key in use, a successor or a predecessor.

    Attributes:
        modified: When it was written, in UTC; None if the store does not record that.
        is_foreign: Whether another program is known to have generated the key in use.
        has_other_protection: Whether the file of the key in use lacks the declared permissions or passphrase.
        reason_to_keep: Why a predecessor may have encrypted data, if only its store can know that.
    """

    location: str
    facts: KeyFacts
    modified: str | None = None
    is_foreign: bool = False
    has_other_protection: bool = False
    reason_to_keep: str | None = None

    def find_usage(self, declared_usage: str | None) -> str | None:
        """Return the usage that is stored in the key, or else the declared one."""
        return self.facts.bound_usage or declared_usage

    def may_encrypt(self, declared_usage: str | None) -> bool:
        """Return whether data may be encrypted to the key, which is assumed unless it is known to be a signing key."""
        usage = self.find_usage(declared_usage)
        if usage in usage_attribute.USAGE_BITS:
            return usage in NONSIGNING
        return not can_only_sign(self.facts.algorithm)


@dataclass(frozen=True)
class Loss:
    """Why a successor is less usable than the key in use. ``cause`` is a clause that can follow "because"."""

    cause: str
    remedy: Remedy


@dataclass(frozen=True)
class Rotation:
    """One item of ``keys`` and its keys, as they were when the call began.

    Attributes:
        pending_switch: The recorded switch that has not been announced yet.
        problem: Why the successor cannot be activated yet.
        problem_remedy: The remedy in that text, if a program can follow it.
        agreed_switch: The switch of a shared key for which this host has recorded that it is ready, or an unfinished
            one that only the store has recorded. The host takes it over once its new key is in use.
        controller_time: The time on the controller's clock, in a call that switches keys.
        old_key_facts: What the controller knows about the keys that this call may destroy.
    """

    item: KeyItem = field(repr=False)
    current: StoredKey | None
    successor: StoredKey | None
    pending_switch: PendingSwitch | None
    problem: str | None = None
    agreed_switch: PendingSwitch | None = None
    controller_time: str | None = None
    old_key_facts: OldKeyFacts = field(default_factory=OldKeyFacts)
    problem_remedy: Remedy = field(default_factory=Remedy)

    def authorize_removal(
        self, removal: key_removal.Removal, evidence: Sequence[RemovalEvidence]
    ) -> key_removal.Permit | None:
        """Return the permit to destroy an old key, from the host's evidence and what the controller knows; or None."""
        if removal.key_id in self.old_key_facts.get("ca_keys", ()):
            removal = replace(removal, is_ca=True)
        return key_removal.authorize(removal, [*self._read_bans(), *evidence])

    def is_banned(self, old_key_id: str) -> bool:
        """Return whether the controller has reported an old key as banned."""
        return any(ban.key_id == old_key_id for ban in self._read_bans())

    def _read_bans(self) -> list[removal_evidence.RemovalEvidence]:
        return removal_evidence.decode(self.old_key_facts.get("bans", ()))

    @property
    def location(self) -> str:
        """The normal form of the item's ``key``, which names its state files."""
        return KeyLocation.parse(self.item["key"]).normal_form

    @property
    def successor_location(self) -> str:
        """The location at which the successor waits."""
        return KeyLocation.of_item(self.item).locate_successor(self.item["rotation_dir"])

    def locate_predecessor(self, key_id: str) -> str:
        """Return the location at which a replaced key is kept."""
        return KeyLocation.of_item(self.item).locate_predecessor(key_id, self.item["rotation_dir"])

    @property
    def active_switch(self) -> PendingSwitch | None:
        """The pending switch, if its new key is already the key in use."""
        if self.pending_switch and self.current and self.pending_switch.key_id == self.current.facts.key_id:
            return self.pending_switch
        return None

    @property
    def state(self) -> str:
        """The state of the key's rotation: ``missing``, ``current``, ``waiting``, ``ready`` or ``switched``.

        ``current`` means that there is no successor. A successor is ``waiting`` while it has a problem, ``ready`` to be
        activated, or already activated (``switched``) in an unfinished rotation.
        """
        if self.active_switch:
            return "switched"
        if self.successor is not None:
            return "waiting" if self.problem else "ready"
        return "current" if self.current else "missing"


class RotatingStore(Protocol):
    """A store whose keys can be replaced with successors. A check raises a KeyopsError, and changes nothing."""

    @abstractmethod
    def inspect_rotation(
        self, item: KeyItem, pending: PendingSwitch | None
    ) -> tuple[StoredKey | None, StoredKey | None]:
        """Return the key in use and its successor; each is None if it does not exist.

        If an interrupted switch has left two keys at the location in use, ``pending`` names the one to return.
        """

    @abstractmethod
    def list_predecessors(self, rotation: Rotation) -> list[StoredKey]:
        """Return the keys that are at the location of a predecessor with their own key ID. Report others."""

    @abstractmethod
    def validate_rotated_key(self, rotation: Rotation, key: StoredKey) -> None:
        """Check that the successor or the key in use is a complete and usable private key."""

    @abstractmethod
    def activate_successor(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Make the successor the key in use, and keep the old key. The location must never count as free."""

    @abstractmethod
    def remove_predecessor(self, rotation: Rotation, key: StoredKey, permit: Permit) -> None:
        """Destroy a predecessor."""

    def find_unfinished_switch(self, item: KeyItem) -> PendingSwitch | None:
        """Return the switch that has left two keys at the location in use, if the store itself has a record of it."""
        return None

    def list_predecessor_ids(self, rotation: Rotation) -> set[str]:
        """Return the first 16 digits of the ID of each predecessor that may exist, even if it cannot be read."""
        with messages.hold():  # the inspection has reported them
            return {key.facts.key_id[:16] for key in self.list_predecessors(rotation)}

    def read_predecessor(self, rotation: Rotation, key_id: str) -> StoredKey | None:
        """Return the key that is at the location of this predecessor, or None."""
        with messages.hold():  # the inspection has reported them
            return next((key for key in self.list_predecessors(rotation) if key.facts.key_id == key_id), None)

    def has_fixed_name(self, rotation: Rotation) -> bool:
        """Return whether no other key can ever take the location of the key in use. ``check_replaceable`` says why."""
        return False

    def can_keep(self, rotation: Rotation, current: StoredKey) -> bool:
        """Return whether the key in use would remain as a predecessor after a switch."""
        return True

    @abstractmethod
    def check_replaceable(self, rotation: Rotation, current: StoredKey) -> None:
        """Raise FileError or OptionError if no successor could replace the key in use."""

    def find_successor_problem(self, rotation: Rotation, successor: StoredKey) -> OptionError | None:
        """Return why the successor must wait, or None. Unlike a failed check, that does not stop other keys."""
        return None

    @abstractmethod
    def find_loss(self, rotation: Rotation, current: StoredKey) -> Loss | None:
        """Return why the successor, which may not exist yet, is less usable than the key in use; or None.

        Unlike an obstacle, a loss leaves the switch possible. The controller asks for it if the key cannot stay.
        """

    @abstractmethod
    def check_successor(self, rotation: Rotation, successor: StoredKey) -> None:
        """Check that this successor can be activated."""

    def prepare_successor(self, rotation: Rotation, current: StoredKey, successor: StoredKey) -> None:
        """Give the successor the form and the permissions that services expect of the key."""
        return

    @abstractmethod
    def complete_activation(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Do what remains once the successor is in use, such as removing it from the successor's location."""

    def activate_certificate(self, rotation: Rotation, switch: PendingSwitch) -> None:
        """Update the certificate that is stored with the new key from its file, if the store ``holds_certificates``."""
        return


class RestoreItem(RotationPaths):
    """The members of an item that a restore needs."""

    passphrase: str | None


class RestoringStore(Protocol):
    """A store that can undo a switch. Its kind has the capability ``can_restore_previous_key``."""

    @abstractmethod
    def inspect_restore(self, item: RestoreItem, switch: PendingSwitch) -> tuple[KeyFacts, KeyFacts] | None:
        """Return the validated previous key and the new key; None unless the new key is in use.

        Raises:
            KeyopsError: The previous key is gone or invalid, or the new key already has a successor.
        """

    @abstractmethod
    def prepare_restore(self, item: RestoreItem, switch: PendingSwitch) -> None:
        """Give the new key the successor's location too. ``complete_activation`` must undo that."""

    @abstractmethod
    def restore_predecessor(self, item: RestoreItem, switch: PendingSwitch) -> None:
        """Make the previous key the key in use, in one step."""

    def complete_restore(self, item: RestoreItem) -> None:
        """Undo what ``prepare_successor`` has done to the new key."""
