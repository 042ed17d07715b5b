# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of hsm_token."""

from __future__ import annotations

from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import StateDirOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.hsm_info import TokenFactsRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.step import Step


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


class Row(TokenFactsRow):
    """The outcome for one item of ``tokens``."""

    uri: str
    action: str
    changed: bool


APPLY: Step[None, None, Row] = Step(None)
