# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and return values of vault_merge, which runs on the controller."""

from __future__ import annotations

from typing import TypedDict

from .common import RecoveryGroupOptions, RemedyRow


class Options(RecoveryGroupOptions):
    """The options of vault_merge."""

    copy: str | None
    accept_rollback: str | None
    accept_new_vault: str | None
    dismiss_bans: list[str]


class Row(TypedDict):
    """The number of statements merged for one agent."""

    agent: str
    agent_id: str
    statements: int


class RestoredRow(TypedDict):
    """The number of restored objects of one kind."""

    kind: str
    count: int


class OmittedRow(TypedDict):
    """The objects of one kind that were not restored for one reason."""

    kind: str
    reason: str
    paths: list[str]


class Result(TypedDict):
    """The return values of vault_merge."""

    changed: bool
    results: list[Row]
    restored: list[RestoredRow]
    not_restored: list[OmittedRow]
    rejected: list[str]
    left: list[str]
    summary: list[str]
    remedies: list[RemedyRow]
