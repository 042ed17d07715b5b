# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step with which applied_keys apply the option ``old_passphrase``."""

from __future__ import annotations

from typing import TypedDict

from .common import ErrorRow
from .step import Step


class Change(TypedDict):
    """A key file and its two passphrases."""

    key: str
    certificate: str | None
    rotation_dir: str | None
    #: None if the files are to be unencrypted.
    passphrase: str | None
    #: Empty if they were unencrypted.
    old_passphrase: str


class Row(TypedDict):
    """The outcome for one key."""

    key: str
    #: The files that were rewritten, or would be in check mode.
    files: list[str]
    error: ErrorRow | None


CHANGE_PASSPHRASES: Step[list[Change], None, Row] = Step("change_passphrases")
