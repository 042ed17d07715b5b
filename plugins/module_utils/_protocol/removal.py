# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare what the controller tells a host about the keys that a step may destroy."""

from __future__ import annotations

from typing import Any, TypedDict

from .common import MessageRow


class EvidenceMessage(TypedDict):
    """A value of _lifecycle/key_access/removal_evidence.py: the name of its class, and its fields."""

    kind: str
    fields: dict[str, Any]


class CheckedKey(TypedDict):
    """The key that a run has seen at a location, and means to remove."""

    key_id: str
    evidence: list[EvidenceMessage]
    #: The warning if the key stays for lack of a reason; None for the general one.
    warning: MessageRow | None
    must_stay: bool
