# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Notice that the playbook people would skip every station, because its list is undefined or it is not selected."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import InventoryMistake
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._ansible.ansible_internals import evaluate
from ..._ansible.variable_scope import VariableScope

VARIABLE = "keyops_people"
_ORDERS = ("keyops_people_resend", "keyops_people_new_device", "keyops_people_add_device", "keyops_people_lost_device")
_CAUSE = f"Nothing was done, because {VARIABLE} uses an undefined value on every host that has it"
_REMEDY = offer("Define that value in the inventory or with -e, or run your own play that defines it.", "correct")


def require_any(templar: Any, hosts: Iterable[Mapping[str, Any]], is_partial: bool = False) -> None:
    """Report a problem if no host's list is defined; raise InventoryMistake if an order would then be dropped.

    ``hosts`` has each host's unevaluated variables. A template may leave a list undefined on some hosts on purpose,
    so nothing is wrong if ``--limit`` has excluded the others (``is_partial``).
    """
    skipped = None
    without_list = None
    for variables in hosts:
        if VARIABLE not in variables:
            without_list = variables
            continue
        if not VariableScope(templar, variables).uses_undefined(VARIABLE):
            return
        skipped = variables
    if skipped is None:
        if without_list is not None and _has_order(templar, without_list):
            remedy = offer("Include the person's station in --limit and keyops_hosts.", "correct")
            raise InventoryMistake(f"The order was not carried out, because no selected host has {VARIABLE}", remedy)
        return
    if _has_order(templar, skipped):
        raise InventoryMistake(_CAUSE, _REMEDY)
    if is_partial:
        cause = f"This playbook has no work within the limit, because {VARIABLE} uses an undefined value there"
        messages.report(Message("no-variables-within-limit", cause))
    else:
        messages.report(Message("staff-list-undefined", _CAUSE, _REMEDY, place=VARIABLE))


def _has_order(templar: Any, variables: Mapping[str, Any]) -> bool:
    return any(evaluate(templar, variables, order) for order in _ORDERS)
