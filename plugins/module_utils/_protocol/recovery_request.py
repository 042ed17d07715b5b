# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step, relays and rows of recovery_request."""

from __future__ import annotations

from typing import TypedDict

from .common import ErrorRow, PolicyOptions, StateDirOptions
from .key_recovery import KeyItem as RecoveredItem
from .step import Step


class KeyItem(TypedDict):
    """An item of ``keys``."""

    key_id: str
    key: str | None
    pin: str | None
    extractable: bool
    through_memory: bool


class PinItem(TypedDict):
    """An item of ``pins_from``, which only the action reads."""

    key_id: str | None
    key: str | None
    pin: str | None
    extractable: bool
    through_memory: bool


class _InternalOptions(TypedDict, total=False):
    """The options that only the collection sets."""

    _reads_policy: bool | None
    _requested_owners: list[str] | None
    _listed_keys: list[str] | None
    _listed_patterns: list[str] | None


class Options(StateDirOptions, PolicyOptions, _InternalOptions):
    """The module's options."""

    letters: bool
    letters_dir: str | None
    keys: list[KeyItem] | None
    pins_from: list[PinItem] | None
    key_owner: str | None  # the host always receives one
    disk: str | None
    destination: str | None
    email: str | None
    reason: str
    expires_in: str
    signing_key: str
    signing_key_passphrase: str | None
    signing_key_pin: str | None
    signing_certificate: str


class PostQuantumKeyPair(TypedDict):
    """An ephemeral ML-KEM key pair that the controller generated, in base64."""

    private: str
    public: str


class Destination(TypedDict):
    """Where key_recovery would write a requested key."""

    #: Its item of key_recovery, without passphrase and PIN.
    item: RecoveredItem
    has_passphrase: bool
    is_disk_key: bool
    #: Its newest archived certificate in base64, if it has one.
    certificates: list[str]


class CreateRequest(TypedDict):
    """The controller's input for a new recovery request."""

    host: str
    post_quantum_key: PostQuantumKeyPair | None
    #: By key ID, the algorithm of each requested key.
    algorithms: dict[str, str]
    #: Whether some key can be recovered only from the shares of several agents.
    combines_shares: bool
    destinations: list[Destination]


class _OptionalReply(TypedDict, total=False):
    #: By key ID, why a destination cannot take its key now.
    problems: dict[str, ErrorRow]


class CreateReply(_OptionalReply):
    """The signed recovery request, and who signs it."""

    envelope: str  # base64; empty if the request is only predicted
    signer_id: str  # the ID of the requester's key; empty if check mode has only predicted that key


class Row(TypedDict):
    """A requested key."""

    key_id: str


class ReturnValues(TypedDict):
    """The additional return values. If the request is only predicted, the module returns None for both."""

    request_id: str
    expires: str


CREATE: Step[CreateRequest, CreateReply, Row] = Step("request")
