# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the running units that an item lists under ``reload``, although systemd cannot reload them.

That is a mistake in the item, and shows nothing about a key. Such a unit is never restarted instead, because only the
operator knows whether it may be interrupted. A stopped unit needs no reload, so it is not an obstacle.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from . import service_states

#: Returns what ``ansible.builtin.service`` reports about a service, without changing it.
Query = Callable[[str], service_states.ServiceResult]


def select(reloaded: Iterable[str], restarted: Collection[str], query: Query) -> list[str]:
    """Return those of the services to reload that cannot be reloaded, and are not restarted anyway."""
    names = [name for name in dict.fromkeys(reloaded) if name not in restarted]
    return [name for name in names if service_states.refuses_reload(query(name))]


def offer_restart(key: str, units: Iterable[str]) -> Remedy:
    """Return the remedy for a key whose item lists these units under ``reload``."""
    return offer(escape_controls(f"Move {', '.join(units)} from reload to restart in the item of {key}"), "correct")


def explain_refusal(key: str, units: Collection[str]) -> Message:
    """Return why a key and its certificate are not replaced."""
    cause = f"{key} is not renewed or replaced, because systemd cannot reload {', '.join(units)}"
    return Message("unit-cannot-reload", escape_controls(cause), offer_restart(key, units), place=key)
