# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps, relays and result rows of hsm_token."""

from __future__ import annotations

from typing import TypedDict

from .common import StateDirOptions
from .hsm_info import TokenFactsRow
from .step import Step


class Pins(TypedDict):
    """The desired and the previous PINs of the user and the security officer."""

    pin: str | None
    so_pin: str | None
    old_pin: str | None
    old_so_pin: str | None


class TokenItem(Pins):
    """An item of ``tokens``."""

    uri: str
    reinitialize: bool
    destroy_objects: str | None


class Options(StateDirOptions):
    """The options of hsm_token."""

    tokens: list[TokenItem]
    protected_keys: list[str] | None


class Row(TokenFactsRow):
    """The outcome for one item of ``tokens``."""

    uri: str
    action: str
    changed: bool


class Contents(TypedDict):
    """The keys on a token that ``reinitialize`` would erase."""

    uri: str
    #: The items of ``protected_keys`` that may be on this token, and those that are.
    declared: list[str]
    held: list[str]
    #: The IDs of its keys, from private and public key objects.
    key_ids: list[str]
    #: Whether private objects could be listed.
    is_complete: bool


class ApplyRequest(TypedDict):
    """What the controller has found out for a task with ``protected_keys``."""

    #: By the URI of each token that may be erased, the IDs of its unused keys.
    erasable: dict[str, list[str]]
    #: The URIs of the tokens on which the host should have keys, and which must therefore exist already.
    expected: list[str]


#: Changes nothing. It has a row for each existing token with ``reinitialize``.
INSPECT: Step[None, None, Contents] = Step("inspect")
APPLY: Step[ApplyRequest | None, None, Row] = Step(None)
