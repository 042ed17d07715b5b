# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the relays, rows and steps that the modules for approving and recovering keys share."""

from __future__ import annotations

from typing import TypedDict

from .agent_keys import RecordsAndShares
from .step import Step


class LogHead(TypedDict):
    """The newest event of the event log."""

    number: int
    digest: str


class _OptionalRelayedKey(TypedDict, total=False):
    #: The content of the approvals' post-quantum layers, by digest.
    inner: dict[str, str]


class RelayedKey(RecordsAndShares, _OptionalRelayedKey):
    """What the vault stores about one requested key, in base64. An agent gets shares, and a host sealed keys."""

    #: By agent ID, oldest first.
    approvals: dict[str, list[str]]
    #: Why the key may not be recovered.
    frozen: str | None
    #: The sealed keys, by digest.
    sealed: dict[str, str]


class KeysRequest(TypedDict):
    """A relay with the requested keys, by key ID."""

    keys: dict[str, RelayedKey]


class LayerKeyRequest(TypedDict):
    """The controller's request for the ML-KEM key of a recovery request."""

    #: 32 random bytes, in base64.
    secret: str


class LayerKeyReply(TypedDict):
    """The ML-KEM key, encrypted with ``secret`` because ``-vvv`` prints what a host returns."""

    #: In base64; empty if the host has no such recovery request.
    post_quantum_key: str


class TokenItem(TypedDict):
    """The members of an item of ``keys`` that name a key and the token to recover it to."""

    key_id: str
    key: str
    pin: str | None


class KeyLocation(TypedDict):
    """The host and the key location (``place``) that a key was archived from."""

    host: str
    place: str


class UsedKeyRow(TypedDict):
    """A recovered key and the quorum that released it."""

    key_id: str
    #: The number of the revision.
    record: int
    group: str
    agents: list[str]
    agent_ids: list[str]


LAYER_KEY: Step[LayerKeyRequest, LayerKeyReply, None] = Step("layer_key")
CLOSE: Step[None, None, None] = Step("close")
