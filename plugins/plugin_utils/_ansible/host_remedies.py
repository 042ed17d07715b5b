# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Limit the remedies in a host's reply to those that a host may offer."""

from __future__ import annotations

import re

_NAME = re.compile("[a-z_]+")
#: Each text costs a search of the result, so a host cannot make the controller's work grow without a limit.
#: In one reply. The controller compares steps with each other, so a host could make its work grow without a limit.
_MAX_STEPS = 1000


def restrict(reply: object) -> None:
    """Remove from a host's reply, at any depth, each step of a remedy that a host may not offer.

    A malformed one is ignored, because the message has its text. So are variables of a playbook: a host may name a
    playbook, but never the keys or hosts that it acts on. The steps beyond a limit are removed too.
    """
    remaining = _MAX_STEPS
    pending = [reply]
    while pending:
        value = pending.pop()
        if isinstance(value, list):
            pending += reversed(value)  # the first rows keep their steps
        elif isinstance(value, dict):
            if "remedies" in value:
                steps = value["remedies"] if isinstance(value["remedies"], list) else []
                value["remedies"] = list(filter(_is_well_formed, steps))[:remaining]
                remaining -= len(value["remedies"])
            pending += [member for name, member in value.items() if name != "remedies"]


def _is_well_formed(remedy: object) -> bool:
    if not isinstance(remedy, dict) or not remedy.get("text") or not remedy.get("action"):
        return False
    for name, value in remedy.items():
        if not _NAME.fullmatch(name) or name.startswith("keyops_") or not isinstance(value, str):
            return False
    return True
