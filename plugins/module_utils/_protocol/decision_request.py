# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of decision_request, which runs only on the controller."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    purpose: str
    keys: list[str] | None
    key_owner: str | None
    reason: str
    expires_in: str
    signing_key: str
    signing_key_passphrase: str | None
    signing_certificate: str
