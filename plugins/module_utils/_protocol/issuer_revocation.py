# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of issuer_revocation, which runs on the controller only and returns ``RevocationRow``."""

from __future__ import annotations

from typing import Any, TypedDict


class Options(TypedDict):
    """The module's options."""

    issuer: dict[str, Any]
    certificates: list[str]
    reason: str
