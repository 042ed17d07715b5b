# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and rows of the module acme_order, which runs on the controller only."""

from __future__ import annotations

from typing import TypedDict

from .issuer_types import AcmeSettings


class _OptionalItem(TypedDict, total=False):
    #: The key in use is banned or overdue, so the order is sent even during a back-off.
    urgent: bool


class OrderItem(_OptionalItem):
    """An item of ``orders``."""

    request: str
    replaces: str | None


class Options(TypedDict):
    """The module's options."""

    acme: AcmeSettings
    orders: list[OrderItem]


class Challenge(TypedDict):
    """The name and content of a file or TXT record to publish."""

    name: str
    value: str


class _OptionalRow(TypedDict, total=False):
    #: Present only if this order failed.
    error: str
    #: Present only if the order names the certificate that it replaces. It is for acme_certificates.
    _replaces: str


class Row(_OptionalRow):
    """One order."""

    request: str | None
    url: str | None
    challenges: list[Challenge]
