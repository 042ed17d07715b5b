# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step, relays and rows of lost_key_info."""

from __future__ import annotations

from typing import TypedDict

from .common import ExistingKeyItem, FormatOption, PatternOption, RemedyRow, StateDirOptions
from .descriptions import SubjectAndExpiry
from .step import Step


class KeyItem(ExistingKeyItem, PatternOption, FormatOption):
    """An item of ``keys``."""

    pin: str | None
    key_owner: str | None


class SelectedKey(TypedDict):
    """An item of ``selection.keys``."""

    key_id: str
    key: str | None
    pin: str | None
    extractable: bool
    through_memory: bool


class Selection(TypedDict):
    """The option ``selection``, which only the controller reads."""

    keys: list[SelectedKey] | None
    key_ids: list[str]
    all: bool
    email: str | None
    disk: str | None
    destination: str | None
    skip_requested: bool


class Options(StateDirOptions):
    """The module's options."""

    former_host: str | None
    key_owner: str | None
    places: list[str] | None
    keys: list[KeyItem]
    selection: Selection | None


class PendingRequest(TypedDict):
    """A recovery request of this host that has not expired."""

    request_id: str
    key_ids: list[str]
    expires: str


class RequestPurpose(TypedDict):
    """What distinguishes a recovery request for the operator."""

    key_owner: str
    reason: str


class InspectReply(TypedDict):
    """What the host's state directory contains."""

    #: The key ID that a receipt expects at each relayed key reference.
    receipted: dict[str, str]
    requests: list[PendingRequest]
    #: The purpose of each of the requests, by its ID.
    purposes: dict[str, RequestPurpose]
    #: Those of the requests whose token has been replaced, or is now declared with another URI.
    unusable_request_ids: list[str]


class InspectRow(TypedDict):
    """What the host found for an item of ``keys``."""

    key: str
    exists: bool
    key_id: str | None
    problem: str | None
    #: The problem is the host's library, not the key.
    #: The steps that ``problem`` offers.
    remedies: list[RemedyRow]
    needs_library: bool


class KeyState(TypedDict):
    """The members of a result that compare a key location with the vault."""

    key: str
    state: str
    problem: str | None
    key_id: str | None
    named: bool
    #: The IDs of other keys that were archived from this location.
    earlier: list[str]


class ArchiveFacts(TypedDict):
    """The members of a result that come from the key's records; empty if there is none."""

    key_owner: str | None
    usage: str | None
    algorithm: str | None
    first_archived: str | None
    last_archived: str | None
    certificates: list[SubjectAndExpiry]


class KeyDescription(KeyState, ArchiveFacts):
    """A result without its text."""


class Row(KeyDescription):  # pylint: disable=duplicate-bases
    """The result for one key location."""

    text: str


class LostRow(Row):  # pylint: disable=duplicate-bases
    """A lost key that can be requested."""

    #: The owner to name in its request.
    request_owner: str | None
    #: The open request that already covers it.
    request_id: str | None


#: The relay to the host lists the key references at which the vault expects no key.
INSPECT: Step[list[str], InspectReply, InspectRow] = Step("look")
