# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of acme_revocation, which runs on the controller only and returns ``RevocationRow``."""

from __future__ import annotations

from typing import TypedDict

from .issuer_types import AcmeSettings


class Options(TypedDict):
    """The module's options."""

    acme: AcmeSettings
    certificates: list[str]
    reason: str
