# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of key_rotation_info. Its only step is the inspection of key_rotation."""

from __future__ import annotations

from typing import Any, TypedDict

from .key_rotation import RotationOptions


class CriteriaOptions(TypedDict):
    """The options that determine when keys are rotated and removed; applied_keys has them, too."""

    recovery_groups: list[dict[str, Any]]
    key_ids: list[str]
    before: str | None
    ahead: str
    keep: str | None


class Options(RotationOptions, CriteriaOptions):
    """The module's options."""


class OldKeyRow(TypedDict):
    """A predecessor, and whether it is due for removal."""

    key: str
    key_id: str
    replaced: str | None
    signs: bool
    retire: bool


class Row(TypedDict):
    """The result for one item of ``keys``."""

    key: str
    key_id: str | None
    next: str
    next_key_id: str | None
    algorithm: str | None
    usage: str | None
    not_after: str | None
    problem: str | None
    needs_revocation: bool
    state: str
    reasons: list[str]
    #: When the key was generated.
    made: str | None
    renewal_id: str | None
    old: list[OldKeyRow]
