# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options of the module acme_certificates, which runs on the controller only and returns ``IssuedRow``."""

from __future__ import annotations

from typing import TypedDict

from . import acme_order
from .issuer_types import AcmeSettings


class Options(TypedDict):
    """The module's options."""

    acme: AcmeSettings
    #: The argument spec does not validate the items, so any member may be missing.
    orders: list[acme_order.Row]
