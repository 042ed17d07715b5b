# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of escrow_deposit, which runs on the controller. Its result rows are deposit_receipt's."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The options of escrow_deposit."""

    recovery_groups: list[dict[str, Any]]
    signing_key: str
    signing_key_passphrase: str | None
    group: str
    dest: str
