# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys need another pass of a rotation because of their CA's host (_lifecycle/rotation/ca_passes.py)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypedDict

from . import ca_lineages


class Dependant(TypedDict):
    """A key whose issuer is a CA on a host."""

    #: The CA's name in ca_lineages.py.
    ca: str
    #: That of the key's certificate; empty unless this issuer has provided it, or may have done so.
    lineage: list[str]
    #: The ID of that certificate's issuer name, if this issuer has provided it.
    issuer_name: str
    #: The pass in which the CAs above the key are settled: the number of its intermediates, and at least 1.
    level: int
    #: The key is due, and waits for that pass.
    is_deferred: bool
    #: The status lists its certificate as a former CA's.
    is_reported: bool


def needs_pass(dependant: Dependant) -> bool:
    """Return whether a key must be planned again, given what its CA's host has reported so far."""
    if dependant["is_deferred"]:
        return True
    present, subject = ca_lineages.read(dependant["ca"])
    if present and dependant["is_reported"]:
        return True
    if ca_lineages.compare_names(dependant["issuer_name"], subject):
        return True
    return ca_lineages.compare(dependant["lineage"], present) is not None


def list_waiting(dependants: Mapping[str, Dependant], finished_level: int) -> list[str]:
    """Return the keys that need the next pass, and those whose CA that pass may still change."""
    next_level = finished_level + 1
    waiting = []
    for key, dependant in dependants.items():
        if dependant["level"] > next_level or (dependant["level"] == next_level and needs_pass(dependant)):
            waiting.append(key)
    return waiting
