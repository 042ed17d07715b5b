# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the results of the module ``ansible.builtin.service``, as the role services registers them in a loop."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls

#: One item of a registered loop.
LoopResult = Mapping[str, Any]
_MAX_MESSAGE_LENGTH = 400


class State(enum.Enum):
    """The state of a service."""

    RUNNING = "running"
    STARTING = "starting"
    STOPPED = "stopped"
    FAILED = "failed"
    UNKNOWN = "unknown"


#: By systemd's ActiveState. Ansible itself counts a unit that is reloading as stopped, and one that keeps crashing and
#: restarting as running.
_SYSTEMD_STATES = {
    "active": State.RUNNING,
    "reloading": State.RUNNING,
    "refreshing": State.RUNNING,
    "activating": State.STARTING,
    "failed": State.FAILED,
}


@dataclass(frozen=True)
class Observation:
    """The state of one service, and the service manager's message if that is unknown."""

    state: State
    message: str = ""


def read_states(results: Iterable[LoopResult]) -> dict[str, Observation]:
    """Return, by service name, what ``state: started`` in check mode has found."""
    return {str(_get_item(result)): _read_state(result) for result in results}


def _read_state(result: LoopResult) -> Observation:
    if result.get("failed") or result.get("unreachable") or result.get("skipped"):
        return Observation(State.UNKNOWN, _get_message(result))
    status = result.get("status")
    if isinstance(status, Mapping) and "ActiveState" in status:
        return Observation(_SYSTEMD_STATES.get(status["ActiveState"], State.STOPPED))
    return Observation(State.STOPPED if result.get("changed") else State.RUNNING)


def read_failures(results: Iterable[LoopResult]) -> dict[str, str]:
    """Return, by service name, the message of each reload or restart that has failed."""
    failures = {}
    for result in results:
        if result.get("failed") or result.get("unreachable"):
            failures[str(_get_item(result)["name"])] = _get_message(result)
    return failures


def _get_item(result: LoopResult) -> Any:
    return result[result["ansible_loop_var"]]


def _get_message(result: LoopResult) -> str:
    """Return the result's message as one short line."""
    words = str(result.get("msg") or "no message").split()
    return escape_controls(" ".join(words))[:_MAX_MESSAGE_LENGTH].rstrip(".")
