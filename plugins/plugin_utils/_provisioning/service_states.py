# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the results of the module ``ansible.builtin.service``."""

from __future__ import annotations

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls

ServiceResult = Mapping[str, Any]
_MAX_MESSAGE_LENGTH = 400
_PROPERTIES = ("ActiveState", "NRestarts")


class State(enum.Enum):
    """The state of a service."""

    RUNNING = "running"
    RELOADING = "reloading"
    STARTING = "starting"
    STOPPED = "stopped"
    FAILED = "failed"
    UNKNOWN = "unknown"


#: By systemd's ActiveState. Ansible itself counts a unit that is reloading as stopped, and one that keeps crashing and
#: restarting as running.
_SYSTEMD_STATES = {
    "active": State.RUNNING,
    "reloading": State.RELOADING,
    "refreshing": State.RELOADING,
    "activating": State.STARTING,
    "failed": State.FAILED,
}


@dataclass(frozen=True)
class Observation:
    """The state of one service, and the service manager's message if that is unknown."""

    state: State
    message: str = ""


def shorten(result: ServiceResult) -> ServiceResult:
    """Return only the members that are read here. systemd's status also has the unit's environment."""
    short = {name: result[name] for name in ("changed", "failed", "skipped", "msg") if name in result}
    status = result.get("status")
    if isinstance(status, Mapping) and "ActiveState" in status:
        short["status"] = {name: status[name] for name in _PROPERTIES if name in status}
    return short


def read_states(results: Mapping[str, ServiceResult]) -> dict[str, Observation]:
    """Return, by service name, what ``state: started`` in check mode has found."""
    return {name: _read_state(result) for name, result in results.items()}


def _read_state(result: ServiceResult) -> Observation:
    if result.get("failed") or result.get("skipped"):
        return Observation(State.UNKNOWN, _get_message(result))
    status = result.get("status")
    if isinstance(status, Mapping) and "ActiveState" in status:
        return Observation(_SYSTEMD_STATES.get(status["ActiveState"], State.STOPPED))
    return Observation(State.STOPPED if result.get("changed") else State.RUNNING)


def is_running(result: ServiceResult) -> bool:
    """Return whether a query has found the service running, even if it is reloading."""
    return _read_state(result).state in (State.RUNNING, State.RELOADING)


def is_reloading(result: ServiceResult) -> bool:
    """Return whether the module has found the unit reloading. It reads the state before it acts."""
    return _read_state(result).state is State.RELOADING


def count_automatic_restarts(result: ServiceResult) -> int:
    """Return how often systemd has restarted the unit because it exited; 0 if that is not reported."""
    status = result.get("status")
    count = str(status.get("NRestarts")) if isinstance(status, Mapping) else ""
    return int(count) if count.isdecimal() else 0


def read_failures(results: Mapping[str, ServiceResult]) -> dict[str, str]:
    """Return, by service name, the message of each reload or restart that has failed."""
    return {name: _get_message(result) for name, result in results.items() if result.get("failed")}


def _get_message(result: ServiceResult) -> str:
    """Return the result's message as one short line."""
    words = str(result.get("msg") or "no message").split()
    return escape_controls(" ".join(words))[:_MAX_MESSAGE_LENGTH].rstrip(".")
