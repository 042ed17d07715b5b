# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of hsm_info."""

from __future__ import annotations

from typing import TypedDict

from .common import StateDirOptions
from .step import Step


class TokenItem(TypedDict):
    """An item of ``tokens``."""

    uri: str
    pin: str | None
    probe: bool
    rehearse: bool


class _InternalOptions(TypedDict, total=False):
    """The options that only the collection sets."""

    _skips_offline_tokens: bool | None


class Options(StateDirOptions, _InternalOptions):
    """The options of hsm_info."""

    tokens: list[TokenItem]


class TokenFactsRow(TypedDict):
    """The facts that a token reports without a login."""

    slot_id: int
    slot_description: str
    label: str
    manufacturer: str
    model: str
    serial: str
    initialized: bool
    hardware_version: str
    firmware_version: str
    flags: list[str]


class ObjectRow(TypedDict):
    """An object on a token."""

    kind: str
    label: str
    id: str
    key_type: str | None
    key_id: str | None
    attributes: dict[str, bool]


class ProbeRow(TypedDict):
    """The result of one test of what a token enforces."""

    name: str
    outcome: str
    detail: str


class NeededOptions(TypedDict, total=False):
    """The options that a key's item needs for an operation."""

    accept_findings: list[str]
    through_memory: bool


class RehearsalRow(TypedDict):
    """The result of one operation with one kind of test key."""

    operation: str
    usage: str
    algorithm: str
    outcome: str
    options: NeededOptions
    detail: str


class TokenRow(TokenFactsRow):
    """A token and its contents."""

    mechanisms: list[str]
    objects: list[ObjectRow]
    probe: list[ProbeRow]
    rehearsal: list[RehearsalRow]


class Row(TypedDict):
    """The tokens that match one item of ``tokens``."""

    uri: str
    library: str
    tokens: list[TokenRow]


INSPECT: Step[None, None, Row] = Step(None)
