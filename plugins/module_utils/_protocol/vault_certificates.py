# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of vault_certificates, which runs on the controller only and returns ``IssuedRow``."""

from __future__ import annotations

from typing import TypedDict


class Options(TypedDict):
    """The module's options."""

    mount: str
    role: str
    requests: list[str]
    days: int | None
