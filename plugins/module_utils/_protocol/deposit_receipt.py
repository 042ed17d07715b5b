# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and result rows of deposit_receipt, which runs on the controller."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The options of deposit_receipt."""

    recovery_groups: list[dict[str, Any]]
    receipt: str
    certificate: str


class Row(TypedDict):
    """A key that is not current in the deposit."""

    key_id: str
    key_owner: str
    host: str
    key: str
    #: The creation time of the key's latest revision.
    archived: str
    state: str
