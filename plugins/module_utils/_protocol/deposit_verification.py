# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of deposit_verification, which runs on the controller."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The options of deposit_verification."""

    signing_key: str
    signing_key_passphrase: str | None
    depositor_certificate: str
    receipt: str
