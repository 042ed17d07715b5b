# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, step and rows of the step agent_post_quantum_key."""

from __future__ import annotations

from typing import TypedDict

from .common import ExistingKeyItem
from .step import Step


class Options(ExistingKeyItem):
    """The step's options."""

    certificate: str
    algorithm: str
    signing_key: str
    signing_key_passphrase: str | None
    signing_key_pin: str | None
    signing_certificate: str
    days: int


class _OptionalRow(TypedDict, total=False):
    #: PEM, in the certificate's row only; None in check mode if the file does not exist yet.
    certificate: str | None


class Row(_OptionalRow):
    """The key file or the certificate file."""

    path: str
    changed: bool


GENERATE: Step[None, None, Row] = Step(None)
