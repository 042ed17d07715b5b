# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a task its host's acceptances, and pass on the messages that it reports (module_utils/_base/messages.py).

- An invalid ``keyops_audit_accepted`` is a problem and accepts nothing. It stops no work.
- A host cannot accept anything: the list is invalid if it uses the host's facts.
- A host chooses the texts of its own messages, so they are escaped and bounded.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import fields
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.errors import FormatError, OptionError
from ...module_utils._base.formats import names, times
from ...module_utils._base.messages import Message
from ...module_utils._protocol.common import TaskResult
from . import run_problems
from .host_reply import add_warnings, explain_malformed_reply
from .variable_scope import VariableScope

_VARIABLE = "keyops_audit_accepted"
_MAX_MESSAGES_OF_HOST = 1000
_MAX_TEXT_LENGTH = 4000


def run(templar: Any, variables: Mapping[str, Any], work: Callable[[], TaskResult]) -> TaskResult:
    """Do a task's work. Return its result with the advice as warnings, and note its problems for the run's end."""
    host = str(variables.get("inventory_hostname"))
    with messages.collect() as collector:
        if variables.get(_VARIABLE):
            collector.accepted = _read_accepted(templar, variables, host)
        try:
            result = work()
        finally:  # a host that becomes unreachable still has its problems
            advice = _publish(collector.reported, host)
    return add_warnings(result, advice) if advice else result


def report_from_host(rows: object) -> None:
    """Report the messages in a host's reply, or raise FormatError."""
    if not rows:
        return
    from .._messages.catalogue import entries  # not at the top: a healthy run has no message

    members = {member.name for member in fields(Message)}
    with explain_malformed_reply("its messages"):
        if not isinstance(rows, list):
            raise FormatError("they are not a list")
        for row in rows[:_MAX_MESSAGES_OF_HOST]:
            if not isinstance(row, dict) or set(row) != members or str(row["id"]) not in entries.BY_ID:
                raise FormatError("one is not in the catalogue")
            texts = {name: names.escape_controls(str(text))[:_MAX_TEXT_LENGTH] for name, text in row.items()}
            messages.report(Message(**texts))


def require_not_from_facts(templar: Any, variables: Mapping[str, Any]) -> None:
    """Raise OptionError if a host could have chosen ``keyops_audit_accepted``, or a part of it."""
    scope = VariableScope(templar, variables)
    pending = [_VARIABLE]
    visited = set()
    while pending:
        name = pending.pop()
        if _has_facts(name, variables):
            raise OptionError(f"{_VARIABLE}: it comes from a host's facts ({name}); write it in the inventory")
        visited.add(name)
        used = set(scope.list_identifiers(variables.get(name)))
        pending += [other for other in used - visited if other in variables]


def _has_facts(name: str, variables: Mapping[str, Any]) -> bool:
    """Return whether a variable is a fact, or contains facts."""
    if name in ("ansible_facts", "ansible_local", "hostvars"):
        return True
    facts = variables.get("ansible_facts") or {}
    fact = name.removeprefix("ansible_")
    return fact in facts and facts[fact] == variables.get(name)


def _read_accepted(templar: Any, variables: Mapping[str, Any], host: str) -> list[messages.Accepted]:
    from .._messages import accepted_messages  # not at the top: few inventories have the list

    try:
        require_not_from_facts(templar, variables)
        items = VariableScope(templar, variables).evaluate_fully(variables[_VARIABLE], _VARIABLE)
        return accepted_messages.select(items or [], host, times.now().date())
    except OptionError as error:
        messages.report(Message("invalid-acceptance", str(error), "Until you correct it, the list accepts nothing"))
        return []


def _publish(reported: list[Message], host: str) -> list[str]:
    """Note the problems for the run's end, and return the advice."""
    if not reported:
        return []
    from .._messages.catalogue import entries, entry  # not at the top: a healthy run has no message

    advice = []
    for message in dict.fromkeys(reported):
        listed = entries.BY_ID[message.id]
        if listed.kind is entry.Kind.ADVICE:
            advice.append(f"{host}: {message.format()}")
        else:
            run_problems.add(host, message, listed.is_acceptable)
    return advice
