# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hold back the warnings of apply that another call may make untrue, and display the rest when the run ends.

A call of apply has only its own items, and cannot know whether another call follows. A key that it finds due and
undeclared may be renewed by the next role. No task of the role runs after the play's last call, and a handler would
need a change. So the workers note these warnings, and Ansible's main process displays them when it exits.
"""

from __future__ import annotations

import atexit
import json
from collections.abc import Callable, Iterable

from ...module_utils._base import messages, playbook_names
from ...module_utils._base.messages import Message
from .._items.declarations import Declaration
from .._state.ledger import undeclared_keys
from . import run_logins, run_notes

_HOSTS = "hosts with late warnings"
_UNCONDITIONAL = "late warnings of the run"
_UNLESS_NOTED = "late warnings of names"
_LOST_NOTES = (
    "the run could not keep its notes on the controller, so warnings of undeclared keys may be missing. Free some "
    "space in the temporary directory, and run again"
)


def report_undeclared(host: str, location: str, subject: str, warning: str | Message) -> list[str]:
    """Return the warning of a key or disk that the task does not declare. Under apply, hold it back instead.

    Of the warnings for one location and ``subject``, only one is displayed.
    """
    if isinstance(warning, Message):
        if not playbook_names.is_apply():
            messages.report(warning)
            return []
        warning = f"{host}: {warning.format()}"
    if not playbook_names.is_apply():
        return [warning]
    run_notes.add(_name_warnings(host), json.dumps([location, subject, warning]))
    run_notes.add(_HOSTS, host)
    return []


def report(warning: str) -> None:
    """Warn when the run ends. With ``display_ok_hosts=false``, Ansible hides the warnings of a task that is ok."""
    run_notes.add(_UNCONDITIONAL, warning)


def report_unless_noted(topic: str, warning: str) -> None:
    """Warn when the run ends, unless any task has added a note under this topic (run_notes.py)."""
    run_notes.add(_UNLESS_NOTED, json.dumps([topic, warning]))


def has_warnings(host: str) -> bool:
    """Return whether a warning of one of a host's keys or disks is held back."""
    return host in run_notes.read(_HOSTS)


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

    atexit.register(display, Display().warning)


def display(warn: Callable[[str], None]) -> None:
    """Display the warnings that no call has withdrawn."""
    if run_logins.get_memory().has_lost_note:
        warn(_LOST_NOTES)
    for warning in sorted(run_notes.read(_UNCONDITIONAL)):
        warn(warning)
    for host in sorted(run_notes.read(_HOSTS)):
        for warning in _list_remaining(host):
            warn(warning)
    for topic, warning in map(json.loads, sorted(run_notes.read(_UNLESS_NOTED))):
        if not run_notes.read(topic):
            warn(warning)


def _list_remaining(host: str) -> list[str]:
    declared = []
    for items in map(json.loads, run_notes.read(_name_declared(host))):
        declared += [Declaration(item).coverage for item in items]

    remaining = {}
    for location, subject, warning in map(json.loads, sorted(run_notes.read(_name_warnings(host)))):
        if not undeclared_keys.is_declared(location, declared):
            remaining[location, subject] = warning
    return list(remaining.values())


def _name_warnings(host: str) -> str:
    return f"late warnings of {host}"


def _name_declared(host: str) -> str:
    return f"declared by calls on {host}"
