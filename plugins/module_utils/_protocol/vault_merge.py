# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and return values of vault_merge, which runs on the controller."""

from __future__ import annotations

from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import RecoveryGroupOptions


class Options(RecoveryGroupOptions):
    """The options of vault_merge."""

    copy: str | None
    accept_rollback: str | None
    accept_new_vault: str | None


class Row(TypedDict):
    """The number of statements merged for one agent."""

    agent: str
    agent_id: str
    statements: int


class Result(TypedDict):
    """The return values of vault_merge."""

    changed: bool
    results: list[Row]
    rejected: list[str]
    summary: list[str]
    warnings: list[str]
