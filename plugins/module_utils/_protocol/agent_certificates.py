# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and rows of the module agent_certificates."""

from __future__ import annotations

from typing import TypedDict

from .step import Step


class Options(TypedDict):
    """The module's options."""

    signing_key: str
    signing_key_passphrase: str | None
    signing_key_pin: str | None
    signing_request: str
    signing_certificate: str
    encryption_request: str
    encryption_certificate: str
    wrapping_request: str | None
    wrapping_certificate: str | None
    encryption_key: str | None
    encryption_key_passphrase: str | None
    encryption_key_pin: str | None
    wrapping_key: str | None
    wrapping_key_passphrase: str | None
    wrapping_key_pin: str | None
    days: int


class Row(TypedDict):
    """One certificate file."""

    path: str
    changed: bool
    #: PEM; None in check mode if the file does not exist yet.
    certificate: str | None


ISSUE: Step[None, None, Row] = Step(None)
