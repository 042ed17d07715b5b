# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and rows of data_recovery_info."""

from __future__ import annotations

from typing import TypedDict

from .approvals import UsedKeyRow
from .common import StateDirOptions
from .data_recovery import FailureRow, MissingKeyRow, SourceRow


class FolderItem(TypedDict):
    """An item of ``folders``."""

    folder: str
    signing_certificate: str | None


class Options(StateDirOptions):
    """The module's options."""

    folders: list[FolderItem]


class Row(TypedDict):
    """The result for one directory. The members after ``problems`` are None unless its summary was verified."""

    folder: str
    sealed: bool
    sound: bool
    problems: list[str]
    request_id: str | None
    key_owner: str | None
    host: str | None
    reason: str | None
    created: str | None
    keys: list[UsedKeyRow] | None
    missing: list[MissingKeyRow] | None
    sources: list[SourceRow] | None
    failures: list[FailureRow] | None
    failed: int | None
    outputs: int | None
    inputs: int | None
    signed_by: str | None
    summary: str | None
    request_open: bool | None
