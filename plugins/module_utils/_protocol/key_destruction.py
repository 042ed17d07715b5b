# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and results of key_destruction, which runs only on the controller."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypedDict

from .common import LogHead


class ExpectedHeadOptions(TypedDict):
    """The events that the vault's log must contain."""

    expected_heads: list[LogHead]


class Options(ExpectedHeadOptions):
    """The module's options."""

    #: The argument spec does not validate the members of these groups.
    recovery_groups: Sequence[Mapping[str, Any]]
    decision_id: str
    purpose: str
    certificate: str | None
    signing_key: str | None
    signing_key_passphrase: str | None


class Row(TypedDict):
    """One key that the decision names."""

    key_id: str
    key_owner: str
    changed: bool
    state: str
    #: The approvals or proofs that are still needed; empty if there are none.
    missing: str


class Result(TypedDict):
    """The return values, except ``left`` and ``summary``."""

    changed: bool
    results: list[Row]
