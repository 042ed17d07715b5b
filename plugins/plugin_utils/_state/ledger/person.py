# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the vault knows about a person of the playbook people. entries/person_notes.py stores it.

- A person's ``id`` is the owner of all their keys, whatever their name and addresses are.
- Keys reach a person only in a ``Delivery``: one PKCS#12 file or one for each key, and a page with the password.
- A delivery's stage only advances, so its keys are written to a file at most once.

All times are in the vault's format, in which they sort as text.
"""

from __future__ import annotations

import enum
import posixpath
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from ....module_utils._base.algorithms import SIGNING
from . import owner_spellings
from .certificate_chains import Chain
from .held_request import HeldRequest

#: The reasons for a revocation, as the issuers take them.
KEY_COMPROMISE = "keyCompromise"
CESSATION = "cessationOfOperation"


class Stage(enum.Enum):
    """How far a delivery has come."""

    STARTED = "started"  # its keys are being generated and certified, or recovered
    WRITTEN = "written"  # the file exists, but only in the delivery's working directory
    READY = "ready"  # the file and the page can be taken
    TAKEN = "taken"  # every file has left the station


class Cause(enum.Enum):
    """Why a person gets a delivery."""

    JOINED = "joined"
    DUE = "due"
    CHANGED = "changed"  # the name or an address
    RETURNED = "returned"
    MISSING = "missing"  # a key is newly required, banned or revoked
    RESEND = "resend"
    NEW_DEVICE = "new_device"
    LOST_DEVICE = "lost_device"
    ADD_DEVICE = "add_device"  # signing keys for a further device, in addition to the current ones
    HISTORY = "history"  # all decryption keys, after a quorum
    ADOPTED = "adopted"  # no file: a key that the person already has counts as current


#: The orders that are followed by a history.
FOR_DEVICES = (Cause.NEW_DEVICE, Cause.LOST_DEVICE, Cause.ADD_DEVICE)


@dataclass(frozen=True)
class DeliveredKey:
    """A key of a delivery, with the facts of its certificate.

    Attributes:
        entry: The name of its entry in ``keyops_people_keys``; empty in a history.
        key_owner: In a history, the owner for whom the key is archived.
        digest: The certificate's SHA-256 fingerprint. It is empty in a history, and so are the next three.
        was_banned: In a history, whether the key was already banned when the file was written.
        issuer_id: A copy of the vault's note of the certificate's issuer, so that no run has to read that; or empty.
    """

    key_id: str
    entry: str = ""
    usage: str = ""
    key_owner: str = ""
    digest: str = ""
    ca_id: str = ""
    not_before: str = ""
    not_after: str = ""
    was_banned: bool = False
    issuer_id: str = ""

    @property
    def signs(self) -> bool:
        """Whether it is a signing key, which has no archive."""
        return self.usage in SIGNING

    @property
    def chain(self) -> Chain:
        """No chain is recorded, so certificate_standing.py evaluates the certificate by its issuer."""
        return ()

    @property
    def is_self_signed(self) -> bool:
        """Whether the certificate names no issuer's key."""
        return not self.ca_id


@dataclass(frozen=True)
class Delivery:
    """One file for a person, from the generation of its keys until it is taken.

    Attributes:
        number: It counts the person's deliveries from 1.
        token: The name of its working directory on the station.
        updated: When it reached its stage, or was withdrawn as an unfinished history.
        name: The person's name in its certificates; likewise ``addresses``, ``written_addresses`` and ``upn``.
        entries: The names of the entries of ``keyops_people_keys`` for which it has keys.
        fingerprints: For each of those entries, a digest of what its key and certificate must be like.
        spec: One digest for all entries, which a note of version 1 has instead.
        abandoned: The file names, without suffix, of its keys for entries that have since been changed or removed.
        keys: They are known from the stage WRITTEN on; those of a history from its recovery request on.
        digest: The SHA-256 digest of the first file.
        file: The path on the station from which that file is taken; likewise ``page``.
        further_files: If each key has its own file, the paths for the keys after the first.
        page_key_id: The ID of the key to which the page is encrypted; empty if there is none, or it is unknown.
        waiting: Those of these paths that the last run has found on the station.
        held: In the stage STARTED, the requests that the CA holds for approval or has denied.
        is_withdrawn: Whatever has not been taken is deleted, and the stage no longer advances.
    """

    number: int
    cause: Cause
    stage: Stage
    station: str
    token: str
    created: str
    updated: str
    name: str = ""
    addresses: tuple[str, ...] = ()
    entries: tuple[str, ...] = ()
    spec: str = ""
    keys: tuple[DeliveredKey, ...] = ()
    digest: str = ""
    file: str = ""
    page: str = ""
    waiting: tuple[str, ...] = ()
    held: tuple[HeldRequest, ...] = ()
    is_withdrawn: bool = False
    page_key_id: str = ""
    written_addresses: tuple[str, ...] = ()
    upn: str = ""
    fingerprints: tuple[str, ...] = ()
    abandoned: tuple[str, ...] = ()

    def name_key(self, entry: str) -> str:
        """Return the file name, without suffix, of an entry's key. It is never that of an abandoned key."""
        name = entry
        number = 1
        while name in self.abandoned:
            number += 1
            name = f"{entry}_{number}"
        return name

    def has_abandoned(self, path: str) -> bool:
        """Return whether a key or certificate in its working directory was for an entry that has since changed."""
        name, _suffix = posixpath.splitext(posixpath.basename(path))
        return name in self.abandoned

    def needs(self, path: str) -> bool:
        """Return whether a key or certificate in its working directory may still enter its file."""
        return self.is_in_progress and not self.has_abandoned(path)

    further_files: tuple[str, ...] = ()

    @property
    def files(self) -> tuple[str, ...]:
        """The paths of all its files."""
        return (self.file, *self.further_files) if self.file else ()

    @property
    def files_by_key_id(self) -> dict[str, str]:
        """The path of the file that has each key."""
        paths = self.files if self.further_files else [self.file] * len(self.keys)
        return {key.key_id: path for key, path in zip(self.keys, paths)}

    @property
    def waiting_files(self) -> list[str]:
        """The paths of the files that the last run has found on the station."""
        return [path for path in self.waiting if path != self.page]

    @property
    def is_history(self) -> bool:
        """Whether it has recovered keys, and no new ones."""
        return self.cause is Cause.HISTORY

    @property
    def has_new_keys(self) -> bool:
        """Whether its keys were generated for it, and not recovered or adopted."""
        return self.cause not in (Cause.HISTORY, Cause.ADOPTED)

    @property
    def is_in_progress(self) -> bool:
        """Whether a run has yet to make its file ready."""
        return self.stage in (Stage.STARTED, Stage.WRITTEN) and not self.is_withdrawn

    @property
    def has_file(self) -> bool:
        """Whether a file with its keys was written, and may thus have reached the person."""
        return self.stage is not Stage.STARTED

    @property
    def supplies_keys(self) -> bool:
        """Whether the person has its keys as current ones, or will have them once the file is taken."""
        if self.cause in (Cause.HISTORY, Cause.ADD_DEVICE):
            return False
        return self.stage is Stage.TAKEN or (self.has_file and not self.is_withdrawn)


@dataclass(frozen=True)
class Order:
    """An operator's request for new keys. ``kind`` and ``reason`` identify it, so that a repetition starts nothing.

    Attributes:
        first_delivery: For an added device, the number of the first delivery that can have its signing keys.
    """

    kind: Cause
    reason: str
    created: str
    first_delivery: int = 0


@dataclass(frozen=True)
class Revocation:
    """A key that an event has selected, until its CA has confirmed the revocation of its certificates.

    Attributes:
        digest: The fingerprint of the one certificate; empty for all of the key's.
    """

    key_id: str
    reason: str
    digest: str = ""


@dataclass(frozen=True)
class Person:
    """A person's state.

    Attributes:
        station: The host whose list has the person.
        entries: The names of the entries of ``keyops_people_keys`` that apply to the person.
        former_addresses: The other addresses that the person has had.
        former_owners: The other key owners whose keys belong to the person's history.
        left: The date from the list, once the departure is recorded; otherwise empty.
        current_from: The keys of deliveries with a lower number are no longer current.
        deliveries: Oldest first. Those that are finished and have expired are dropped.
        expired_key_ids: The keys in the files of dropped deliveries that were generated for the person.
        former_key_ids: The other keys of dropped deliveries. A note of version 1 has all of them here.
        unused_key_ids: The keys that were generated for the person, and never written to a file.
        forgotten_key_ids: The keys that were delivered after the backup from which the vault was restored.
        trusted_from: Deliveries with a lower number precede those keys, so their own keys may have been lost since.
        written_addresses: The addresses as the list spells them; empty if that is the same as ``addresses``.
        upn: The user principal name for client certificates, or empty.
        revision: The number of the note that has this state, or from which it was derived; 0 for a new person.
    """

    id: str
    name: str = ""
    addresses: tuple[str, ...] = ()
    station: str = ""
    entries: tuple[str, ...] = ()
    former_addresses: tuple[str, ...] = ()
    former_owners: tuple[str, ...] = ()
    left: str = ""
    current_from: int = 0
    deliveries: tuple[Delivery, ...] = ()
    former_key_ids: tuple[str, ...] = ()
    unused_key_ids: tuple[str, ...] = ()
    orders: tuple[Order, ...] = ()
    revocations: tuple[Revocation, ...] = ()
    forgotten_key_ids: tuple[str, ...] = ()
    trusted_from: int = 0
    written_addresses: tuple[str, ...] = ()
    upn: str = ""
    expired_key_ids: tuple[str, ...] = ()
    revision: int = field(default=0, compare=False)

    @property
    def normalized_id(self) -> str:
        """The ID in the form in which IDs are compared."""
        return owner_spellings.normalize(self.id)

    @property
    def next_number(self) -> int:
        """The number of the person's next delivery."""
        return self.deliveries[-1].number + 1 if self.deliveries else 1

    def find_last_replacement(self) -> Order | None:
        """Return the last order that has replaced the person's keys."""
        return next((order for order in reversed(self.orders) if order.kind is not Cause.ADD_DEVICE), None)

    def list_orders_of(self, history: Delivery) -> list[Order]:
        """Return the orders that the latest history serves: its own, and those of the histories it has replaced."""
        first = history
        for earlier in reversed(self.deliveries):
            is_unserved = earlier.is_history and earlier.is_withdrawn and earlier.stage is not Stage.TAKEN
            if is_unserved and earlier.number < first.number and earlier.updated == first.created:
                first = earlier
        orders = [order for order in self.orders if order.kind in FOR_DEVICES]
        inherited = [order for order in orders[:-1] if order.created >= first.created]
        return orders[-1:] if first is history else inherited + orders[-1:]

    def find_current(self) -> dict[str, tuple[Delivery, DeliveredKey]]:
        """Return, by entry, the latest key that the person has or is about to take. It may be expired or revoked."""
        supplying = [delivery for delivery in self.deliveries if delivery.supplies_keys]
        return _select_latest(delivery for delivery in supplying if delivery.number >= self.current_from)

    def find_taken(self) -> dict[str, tuple[Delivery, DeliveredKey]]:
        """Return, by entry, the latest key whose file has left the station. It may be expired or revoked."""
        supplying = [delivery for delivery in self.deliveries if delivery.supplies_keys]
        return _select_latest(delivery for delivery in supplying if delivery.stage is Stage.TAKEN)

    def find_importable(self) -> dict[str, tuple[Delivery, DeliveredKey]]:
        """Return, by entry, the latest current key whose page has left the station too."""
        current = [delivery for delivery in self.deliveries if delivery.number >= self.current_from]
        taken = [delivery for delivery in current if delivery.supplies_keys and delivery.stage is Stage.TAKEN]
        return _select_latest(delivery for delivery in taken if delivery.page not in delivery.waiting)

    def list_delivered_key_ids(self) -> set[str]:
        """Return the keys in all files that were ever written for the person, and the adopted ones."""
        key_ids = {*self.former_key_ids, *self.expired_key_ids}
        for delivery in self.deliveries:
            if delivery.has_file:
                key_ids.update(key.key_id for key in delivery.keys)
        return key_ids

    def list_generated_key_ids(self) -> set[str]:
        """Return the IDs of the keys generated for this person, even unused ones. No other person can have them."""
        key_ids = set(self.unused_key_ids)
        for delivery in self.deliveries:
            if delivery.has_new_keys:
                key_ids.update(key.key_id for key in delivery.keys)
        return key_ids

    def with_delivery(self, delivery: Delivery) -> Person:
        """Return the person with a new delivery, or with a later state of one."""
        by_number = {known.number: known for known in self.deliveries}
        by_number[delivery.number] = delivery
        return replace(self, deliveries=tuple(by_number.values()))

    def with_revocations(self, revocations: Iterable[Revocation]) -> Person:
        """Return the person with further certificates to revoke."""
        return replace(self, revocations=tuple(dict.fromkeys([*self.revocations, *revocations])))


def _select_latest(deliveries: Iterable[Delivery]) -> dict[str, tuple[Delivery, DeliveredKey]]:
    latest = {}
    for delivery in deliveries:
        for key in delivery.keys:
            latest[key.entry] = (delivery, key)
    return latest
