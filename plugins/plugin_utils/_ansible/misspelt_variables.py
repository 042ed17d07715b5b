# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What an unknown variable with the collection's prefix means for the work on its host.

- It is a problem, because the setting that it was meant to be is missing (validation/inventory_mistakes.py).
- The host gets no first key, which that setting might have forbidden or archived. All other work continues.
- With ``keyops_strict``, the host does not start. One task checks all hosts, and its failure would fail them all. So
  that task only notes the refusal, and the host's next task fails.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import InventoryMistake
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._protocol.common import ErrorRow
from . import run_notes, variable_names

STRICT = "keyops_strict"


def describe(name: str) -> Message:
    """Return the problem of a variable that the collection does not know."""
    nearest = variable_names.find_nearest(name)
    cause = f"{name}: keyops.lifecycle has no such variable" + (f"; did you mean {nearest}?" if nearest else "")
    remedy = offer(
        f"Correct its name, or delete it. If it is your own, use a prefix other than {variable_names.PREFIX}", "correct"
    )
    return Message("unknown-variable", cause, remedy, place=name)


def find(variables: Mapping[str, Any]) -> list[Message]:
    """Return the problems of the task's unknown variables, except those that the operator has accepted."""
    found = map(describe, variable_names.find_unknown(variables))
    return [message for message in found if not messages.is_accepted(message)]


def withhold(first_keys: Collection[str], find_unknown: Callable[[], Sequence[Message]]) -> dict[str, ErrorRow]:
    """Return an error for each of a host's first keys, by location, if it has an unknown variable."""
    unknown = find_unknown() if first_keys else ()  # the search reads the roles' files, which an idle host is spared
    if not unknown:
        return {}
    cause = f"a host with an unknown variable gets no first key. {unknown[0].cause}"
    error = replace(unknown[0], cause=cause).build_acceptable_error(InventoryMistake)
    return dict.fromkeys(first_keys, error.build_row())


def note_refusal(host: str, text: str) -> None:
    """Have the host's next task fail with this text, before it changes anything."""
    run_notes.add(_name_topic(host), text)


def require_no_refusal(variables: Mapping[str, Any]) -> None:
    """Raise InventoryMistake if a check of the inventory has refused the task's host."""
    if not variables.get(STRICT):
        return
    texts = run_notes.read(_name_topic(str(variables.get("inventory_hostname"))))
    if texts:
        raise InventoryMistake(" ".join(sorted(texts)))


def _name_topic(host: str) -> str:
    return f"refused start of {host}"
