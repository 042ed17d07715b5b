# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn the actions that a run's scope leaves out into its advice, or into a problem once a key is overdue."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ....module_utils._base import messages
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy
from ..._certificates.due_reasons import Check
from . import unrenewed_keys
from .actions import NextStep, UpkeepStep
from .rotation_state import RotationState

_REMEDY = Remedy("run the playbook apply")
_REMEDY_WITHOUT_ISSUER = _REMEDY + ", have your CA sign the key's CSR, and install that certificate"
#: The operations of the upkeep name these themselves.
_NAMED_BY_UPKEEP = (
    Check.ALGORITHM,
    Check.BANNED,
    Check.CA_LIMITS,
    Check.ISSUER_CHANGED,
    Check.PLACEHOLDER,
    Check.UNCERTIFIED,
)


def list_absent_files(state: RotationState) -> list[str]:
    """Return the key files whose items have ``state: absent``, if the run is to name those that still exist."""
    if not _advises_on_upkeep(state) or state.params["only"]:
        return []
    if not state.list_open():  # a warning is no reason to contact a host, which may be down
        return []
    return [item.key for item in state.items.declared if item.is_absent and item.location.file == item.key]


def report_upkeep(state: RotationState, unremoved: Iterable[str]) -> None:
    """Name the upkeep that is left out. ``unremoved`` has the keys that exist despite ``state: absent``."""
    if not _advises_on_upkeep(state):
        return
    for key in unremoved:
        _report(key, "its item has state: absent", _REMEDY)
    for planned in state.select(NextStep.NONE, NextStep.CERTIFY):
        for upkeep in planned.plan.left_out:
            needs_operator = upkeep.step is UpkeepStep.REQUEST and not state.items.get_issuer(planned.key)
            _report(planned.key, upkeep.finding, _REMEDY_WITHOUT_ISSUER if needs_operator else _REMEDY)


def report_renewals(state: RotationState, certified: Collection[str | None]) -> None:
    """Name the keys that are due in a run without renewals, except those for which the upkeep has ordered."""
    for key in state.list_open(state.planned):
        reasons = [reason.text for reason in state.planned[key].plan.reasons if reason.check not in _NAMED_BY_UPKEEP]
        if not reasons or key in certified:
            continue
        if state.planned[key].plan.is_overdue:
            unrenewed_keys.report_left_out(state, state.planned[key], "; ".join(reasons))
        else:
            remedy = Remedy(f"Run {APPLY.playbook}, and schedule it")
            cause = f"{key} is due for renewal: {'; '.join(reasons)}"
            messages.report(Message("renewal-is-due", cause, remedy, place=key))


def _advises_on_upkeep(state: RotationState) -> bool:
    """Return whether this is the first task of a run without upkeep, and no incident."""
    return state.progress.is_first and not (state.scope.keeps_up or state.criteria.compromised)


def _report(key: str, difference: str, remedy: Remedy) -> None:
    cause = escape_controls(f"{key}: {difference}. rotate does not apply that change")
    messages.report(Message("unapplied-change", cause, remedy, place=key))
