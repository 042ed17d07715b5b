# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give a task its host's acceptances, and pass on the messages that it reports (module_utils/_base/messages.py).

- An invalid ``keyops_audit_accepted`` is a problem and accepts nothing. It stops no work.
- A host cannot accept anything: the list is invalid if it uses the host's facts.
- A host chooses the texts of its own messages, so they are escaped and bounded. The controller's may quote a host, so
  they are escaped too.
- Ansible displays warnings despite ``no_log``, so such a task's messages have only the catalogue's words.
"""

from __future__ import annotations

import contextlib
import contextvars
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import FormatError, OptionError
from ...module_utils._base.formats import names, times
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol.common import MessageRow, TaskResult
from . import host_remedies, run_problems
from .host_reply import explain_malformed_reply
from .variable_scope import VariableScope

_VARIABLE = "keyops_audit_accepted"
_MAX_MESSAGES_OF_HOST = 1000
_MAX_TEXT_LENGTH = 4000


@contextlib.contextmanager
def collect(templar: Any, variables: Mapping[str, Any]) -> Iterator[list[Message]]:
    """Collect the messages of a task that its host has not accepted."""
    with messages.collect() as collector:
        if variables.get(_VARIABLE):
            collector.accepted = _read_accepted(templar, variables, str(variables.get("inventory_hostname")))
        yield collector.reported


def omit_accepted(templar: Any, variables: Mapping[str, Any], host: str, found: Sequence[Message]) -> list[Message]:
    """Return the messages about any host, given with its variables, that this host has not accepted."""
    if not found:
        return []
    with collect(templar, {**variables, "inventory_hostname": host}):  # the host's own tasks report an invalid list
        return [message for message in found if not messages.is_accepted(message)]


def publish(result: TaskResult, reported: Iterable[Message], host: str, is_hidden: bool = False) -> TaskResult:
    """Note the problems for the run's end. Return the result with the advice as warnings, and with its remedies."""
    distinct = dict.fromkeys(reported)
    if not distinct:
        return result
    from .._messages.catalogue import entries, entry  # not at the top: a healthy run has no message

    warnings = list(result.get("warnings") or ())
    offered = [remedies.read(result)]
    for message in distinct:
        listed = entries.BY_ID[message.id]
        complete = entries.complete(message)
        if is_hidden:
            cause = f"{listed.title} (no_log hides the details)"
            complete = replace(message, cause=cause, remedy=Remedy(listed.remedy), place="", key_id="")
        if listed.kind is entry.Kind.ADVICE:
            prefix = f"{host}: " if host and listed.is_about_host else ""
            warnings.append(prefix + remedies.break_lines(names.escape_controls(complete.format())))
            offered.append(complete.remedy)
        else:
            # An entry for a refusal must name the key or file, which no_log hides.
            has_valid_entry = listed.is_acceptable and not (is_hidden and listed.kind is entry.Kind.REFUSAL)
            run_problems.add(host if listed.is_about_host else "", complete, has_valid_entry)
    added = {"warnings": list(dict.fromkeys(warnings)), "remedies": remedies.list_steps(offered)}
    return {**result, **{name: values for name, values in added.items() if values}}


def display(reported: Iterable[Message], host: str = "") -> None:
    """Publish messages that no task's result can carry, such as those of a lookup."""
    from ansible.utils.display import Display  # not at the top: the agents' CLI lacks Ansible

    for warning in publish({}, reported, host).get("warnings", ()):
        warn_at_once(Display(), warning)


def warn_at_once(screen: Any, text: str) -> None:
    """Have Ansible's ``Display`` show a warning, unless it has shown that text already.

    A context variable diverts a task's warnings to its result, which ``display_ok_hosts=false`` hides.
    """
    contextvars.Context().run(screen.warning, text)


def read_from_host(rows: object) -> list[Message]:
    """Return the messages that a host has dumped, or raise FormatError."""
    if not rows:
        return []
    with explain_malformed_reply("its messages"):
        if not isinstance(rows, list):
            raise FormatError("they are not a list")
        host_remedies.restrict(rows)
        return [_read_host_message(row) for row in rows[:_MAX_MESSAGES_OF_HOST]]


def _read_host_message(row: object) -> Message:
    from .._messages.catalogue import entries  # not at the top: a healthy run has no message

    if not isinstance(row, dict) or set(row) != set(MessageRow.__annotations__) or str(row["id"]) not in entries.BY_ID:
        raise FormatError("one is not in the catalogue")
    cause, remedy, place, key_id = (
        names.escape_controls(str(row[name]))[:_MAX_TEXT_LENGTH] for name in ("cause", "remedy", "place", "key_id")
    )
    return Message(row["id"], cause, Remedy(remedy, tuple(row["remedies"])), place, key_id)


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
        messages.report(Message("invalid-acceptance", error.cause, error.remedy))
        return []
