# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hold back the warnings and problems that another call may make untrue, and display the rest when the run ends.

A call of apply has only its own items, and cannot know whether another call follows. A key that it finds due and
undeclared may be renewed by the next role. No task of the role runs after the play's last call, and a handler would
need a change. So the workers note these warnings, and Ansible's main process displays them when it exits.

The closing summary repeats some advice, which the workers note here too.
"""

from __future__ import annotations

import contextlib
import json
from collections.abc import Callable, Iterable, Iterator
from contextvars import ContextVar

from ...module_utils._base import messages
from ...module_utils._base.messages import Message
from .._items.declarations import Declaration
from .._state.ledger import undeclared_keys
from . import run_logins, run_notes, run_problems, task_messages

_HOSTS = "hosts with late warnings"
_UNLESS_NOTED = "late warnings of names"
_NEVER_NOTED = "no task adds a note under this topic"
_SUMMARY = "advice for the summary"
_has_partial_list = ContextVar("has_partial_list", default=False)


@contextlib.contextmanager
def assume_partial_list(is_partial: bool) -> Iterator[None]:
    """State for a block whether other calls may declare further keys of the host."""
    token = _has_partial_list.set(is_partial)
    try:
        yield
    finally:
        _has_partial_list.reset(token)


def has_partial_list() -> bool:
    """Return whether that is so."""
    return _has_partial_list.get()


def report_undeclared(host: str, location: str, subject: str, message: Message) -> None:
    """Report advice about a key or disk that the task does not declare. Hold it back if another call may.

    Of the messages for one location and ``subject``, only one is displayed.
    """
    if has_partial_list():
        hold_undeclared(host, location, subject, message)
    else:
        messages.report(message)


def hold_undeclared(host: str, location: str, subject: str, message: Message, unless_noted: str = _NEVER_NOTED) -> None:
    """Report such a message when the run ends, unless any call of a role has declared the key by then.

    Every problem is reported in this way. A note under the topic ``unless_noted`` withdraws it too.
    """
    if not messages.is_accepted(message):
        run_notes.add(_name_warnings(host), json.dumps([location, subject, message.dump(), unless_noted]))
        run_notes.add(_HOSTS, host)


def report_unless_noted(topic: str, message: Message, host: str = "") -> None:
    """Report a message when the run ends, unless any task has added a note under this topic (run_notes.py)."""
    if not messages.is_accepted(message):
        run_notes.add(_UNLESS_NOTED, json.dumps([topic, message.dump(), host]))


def report_at_end(message: Message) -> None:
    """Report a message when the run ends."""
    report_unless_noted(_NEVER_NOTED, message)


def report_in_summary(host: str, message: Message) -> None:
    """Report advice, and have the playbook's closing summary repeat it."""
    messages.report(message)
    if not messages.is_accepted(message):
        run_notes.add(_SUMMARY, f"{host}: {message.format()}")


def list_for_summary() -> list[str]:
    """Return a line for each advice that the summary repeats."""
    return sorted(run_notes.read(_SUMMARY))


def note_declared(host: str, declared: Iterable[Declaration], devices: Iterable[str] = ()) -> None:
    """Note that a call manages these keys and disks, which withdraws all earlier and later warnings of them."""
    items: list[dict[str, object]] = [{"key": device} for device in devices]
    for item in declared:
        if item.has_key:
            # The query of a URI may have a PIN.
            items.append({"key": item.key.partition("?")[0], "match": item.written.get("match")})
    run_notes.add(_name_declared(host), json.dumps(items, default=str))


def display_at_exit() -> None:
    """Have this process display the remaining warnings when it exits."""
    # Not at the top: the agents' CLI lacks Ansible.
    from ansible.utils.display import Display

    run_problems.call_before_exit(lambda: display(Display().warning))


def display(warn: Callable[[str], None]) -> None:
    """Display the advice that no call has withdrawn, and note such problems for the run's end."""
    by_host = {host: _list_remaining(host) for host in sorted(run_notes.read(_HOSTS))}
    if run_logins.get_memory().has_lost_note:
        run_logins.get_memory().report_problem()  # a problem that was held back may be among the lost notes
    for topic, row, host in map(json.loads, sorted(run_notes.read(_UNLESS_NOTED))):
        if not run_notes.read(topic):
            by_host.setdefault(host, []).append(Message.load(row))
    for host, remaining in by_host.items():
        for warning in task_messages.publish({}, remaining, host).get("warnings", ()):
            warn(warning)


def _list_remaining(host: str) -> list[Message]:
    declared = []
    for items in map(json.loads, run_notes.read(_name_declared(host))):
        declared += [Declaration(item).coverage for item in items]

    remaining = {}
    for location, subject, row, topic in map(json.loads, sorted(run_notes.read(_name_warnings(host)))):
        if not (undeclared_keys.is_declared(location, declared) or run_notes.read(topic)):
            remaining[location, subject] = Message.load(row)
    return list(remaining.values())


def _name_warnings(host: str) -> str:
    return f"late warnings of {host}"


def _name_declared(host: str) -> str:
    return f"declared by calls on {host}"
