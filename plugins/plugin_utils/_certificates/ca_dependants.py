# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys must be planned again once their CA's host has answered."""

from __future__ import annotations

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
    #: The status lists its certificate as a former CA's.
    is_reported: bool


def has_news(dependant: Dependant) -> bool:
    """Return whether a key must be planned again, given what its CA's host has reported so far."""
    present, subject = ca_lineages.read(dependant["ca"])
    if present and dependant["is_reported"]:
        return True
    if ca_lineages.compare_names(dependant["issuer_name"], subject):
        return True
    return ca_lineages.compare(dependant["lineage"], present) is not None
