# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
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
