# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of disk_keys."""

from __future__ import annotations

from typing import Literal, TypedDict

from .challenge import Challenge
from .common import ErrorRow, PolicyOptions, RecoveryGroupOptions, StateDirOptions
from .key_archive import RelayedReceipt, SealReply
from .step import Step

VolumeState = Literal["luks2", "luks1", "not_luks", "absent", "unreadable"]


class DiskItem(TypedDict):
    """An item of ``disks``."""

    device: str
    passphrase: str | None
    key_file: str | None
    retired: bool


class DiskOptions(TypedDict):
    disks: list[DiskItem]


class Options(DiskOptions, RecoveryGroupOptions, StateDirOptions, PolicyOptions):
    """The module's options."""

    key_owner: str


class Row(TypedDict):
    """An item of the module's ``results``."""

    key: str  # the device
    uuid: str | None
    key_id: str | None
    slot: int | None
    state: str
    action: str
    reason: str
    changed: bool
    error: ErrorRow | None


class Slot(TypedDict):
    """The public facts of a keyslot."""

    number: int
    salt: str
    area: str  # the SHA-256 of the slot's encrypted key material
    is_usable: bool  # it belongs to the data, and is tried when a passphrase is typed
    key_id: str  # of the disk key that a token names, headers.UNKNOWN_KEY, or empty


class _HostTime(TypedDict, total=False):
    now: str  # the time on the host's clock; only in a report from which keys are replaced


class Volume(_HostTime):
    """What a device's header shows without a secret. The members after ``problem`` are empty except for LUKS2."""

    device: str
    state: VolumeState
    problem: str  # why no slot can be added or removed, with the remedy; or empty
    uuid: str
    digest: str  # the SHA-256 of the volume key's digest
    slots: list[Slot]
    has_room: bool  # for another slot
    needs_repair: bool  # one of the two copies of the header is damaged or outdated


class NewKey(TypedDict):
    """A disk key between two calls."""

    uuid: str
    key_id: str
    public_key: str  # base64
    encrypted: str  # base64; under a one-time key that stays on the host


class Change(TypedDict):
    """The work on one volume."""

    uuid: str
    obsolete: list[Slot]  # the recorded slots to remove in the end
    new_key: NewKey | None  # for ENROL
    kept: Slot | None  # for REMOVE: the tested slot of the current key


class ChangeRequest(TypedDict):
    """The work on each item of ``disks``, in order."""

    changes: list[Change]
    receipts: list[RelayedReceipt]
    is_controller_fips: bool  # the controller runs in FIPS mode


class Outcome(TypedDict, total=False):
    """What a step has done on one volume, or its error."""

    error: ErrorRow
    new_key: NewKey
    volume: Volume


class SealRequest(TypedDict):
    """The new keys to seal."""

    keys: list[NewKey]
    challenges: dict[str, Challenge]  # by key ID


# applied_keys run these steps too.
INSPECT: Step[None, list[Volume], None] = Step("disk_inspect")
GENERATE: Step[ChangeRequest, list[Outcome], None] = Step("disk_generate")
SEAL: Step[SealRequest, SealReply, None] = Step("disk_seal")
ENROL: Step[ChangeRequest, list[Outcome], None] = Step("disk_enrol")
REMOVE: Step[ChangeRequest, list[Outcome], None] = Step("disk_remove")
