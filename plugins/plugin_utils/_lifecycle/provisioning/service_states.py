# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the results of the module ``ansible.builtin.service``.

A systemd unit without a process stays active whatever happens to the service. Debian's postgresql.service is one: the
database runs in its *parts*, the units that it consists of or passes a reload on to. systemd passes a restart on to
the units in ``ConsistsOf`` (their ``PartOf``), but a reload only to those in ``PropagatesReloadTo``.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._protocol.key_services import Unit

ServiceResult = Mapping[str, Any]
_MAX_MESSAGE_LENGTH = 400
_PROPERTIES = (
    "ActiveState",
    "CanReload",
    "ConsistsOf",
    "ControlGroup",
    "Id",
    "InvocationID",
    "Job",
    "MainPID",
    "NRestarts",
    "PropagatesReloadTo",
    "ReloadResult",
    "StartLimitBurst",
    "StateChangeTimestampMonotonic",
    "SubState",
    "Type",
)
#: The member that marks the result of a call which has missed its deadline.
_OVERDUE = "is_overdue"
#: By action, the property that lists the units to which systemd passes it on.
_PROPAGATION = {"restarted": "ConsistsOf", "reloaded": "PropagatesReloadTo"}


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
    short = {name: result[name] for name in ("changed", "failed", "skipped", "msg", _OVERDUE) if name in result}
    status = result.get("status")
    if isinstance(status, Mapping) and "ActiveState" in status:
        short["status"] = {name: status[name] for name in _PROPERTIES if name in status}
    return short


def build_overdue_result(message: str) -> dict[str, Any]:
    """Return the result for a call that has missed its deadline. The message follows the service's name."""
    return {"failed": True, _OVERDUE: True, "msg": message}


def read_overdue(results: Mapping[str, ServiceResult]) -> dict[str, str]:
    """Return, by service name, the message of each call that has missed its deadline."""
    return {name: _get_message(result) for name, result in results.items() if result.get(_OVERDUE)}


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
    count = _get_property(result, "NRestarts")
    return int(count) if count.isdecimal() else 0


def is_restarting(result: ServiceResult) -> bool:
    """Return whether systemd is stopping or starting the unit."""
    return _get_property(result, "ActiveState") in ("deactivating", "activating")


def has_failed(result: ServiceResult) -> bool:
    """Return whether systemd reports that the unit's last start has failed, even if it tries again by itself."""
    state = _read_state(result).state
    if state is State.STARTING:
        return _get_property(result, "SubState").startswith("auto-restart") or count_automatic_restarts(result) > 0
    return state is State.FAILED and not _has_job(result)


def has_failed_reload(result: ServiceResult) -> bool:
    """Return whether systemd reports that the unit's last reload since its start has failed."""
    return _get_property(result, "ReloadResult") not in ("", "success")


def has_start_limit(result: ServiceResult) -> bool:
    """Return whether systemd refuses to start the unit after too many starts. By default, it does."""
    return _get_property(result, "StartLimitBurst") not in ("", "0")


def refuses_reload(result: ServiceResult) -> bool:
    """Return whether the unit is running, and systemd refuses every reload of it, as it does without ``ExecReload``."""
    return is_running(result) and not _accepts(result, "reloaded")


def is_in_transition(result: ServiceResult) -> bool:
    """Return whether systemd is carrying out an action on the unit, or has queued one."""
    return (is_restarting(result) or is_reloading(result) or _has_job(result)) and not has_failed(result)


def _has_job(result: ServiceResult) -> bool:
    return _get_property(result, "Job") not in ("", "0")


def read_stamp(result: ServiceResult) -> str:
    """Return a text that changes with each start and reload of a unit; empty without systemd, or in a transition."""
    changed = _get_property(result, "StateChangeTimestampMonotonic")
    if not changed or is_in_transition(result):
        return ""
    return f"{_get_property(result, 'InvocationID')}/{changed}"


def has_changed_since(stamp: str, result: ServiceResult, needs_start: bool = False) -> bool:
    """Return whether the unit is known to have changed its state since a stamp, or even to have been started."""
    present = read_stamp(result)
    if not (stamp and present):
        return False
    if needs_start:
        return present.partition("/")[0] != stamp.partition("/")[0]
    return present != stamp


def has_process(result: ServiceResult) -> bool:
    """Return whether the service's state is that of a lasting process. Without systemd, that is assumed."""
    if _get_property(result, "Id").endswith((".target", ".socket")):
        return False
    return _get_property(result, "Type") != "oneshot" and _get_property(result, "SubState") != "exited"


def describe_unit(name: str, result: ServiceResult, is_restarted: bool) -> Unit:
    """Return what the host needs to find a running unit's processes, and to notice a later restart."""
    pid = _get_property(result, "MainPID")
    main_pid = int(pid) if pid.isdecimal() else 0
    return Unit(
        name=name,
        control_group=_get_property(result, "ControlGroup"),
        main_pid=main_pid,
        instance=_get_property(result, "InvocationID") or str(main_pid or ""),
        is_restarted=is_restarted,
    )


def list_direct_parts(result: ServiceResult) -> list[str]:
    """Return the services and targets to which a unit without a process passes on a restart or a reload."""
    if has_process(result):
        return []
    return [*_list_units(result, "ConsistsOf"), *_list_units(result, "PropagatesReloadTo")]


def _list_units(result: ServiceResult, dependency: str) -> list[str]:
    """Return the services and targets in one of a unit's lists of dependencies."""
    # systemctl quotes a name that has an escape sequence, and doubles its backslashes.
    names = [word.strip('"').replace("\\\\", "\\") for word in _get_property(result, dependency).split()]
    return [name for name in names if name.endswith((".service", ".target"))]


def list_parts(name: str, results: Mapping[str, ServiceResult]) -> list[str]:
    """Return the direct and indirect parts of a unit that have a process, as far as ``results`` has them."""
    units = [name]
    for unit in units:  # also visits those that it appends
        units += [part for part in list_direct_parts(results[unit]) if part in results and part not in units]
    return sorted(unit for unit in units[1:] if has_process(results[unit]))


def list_affected_units(name: str, results: Mapping[str, ServiceResult]) -> list[str]:
    """Return the full name of a unit, and its parts."""
    return [_get_property(results[name], "Id") or name, *list_parts(name, results)]


def list_reached_units(name: str, action: str, results: Mapping[str, ServiceResult]) -> list[str]:
    """Return the units in ``results`` that are ``reloaded`` or ``restarted`` if this one is, including itself."""
    # The user may have given an alias, or no suffix.
    full_name = _get_property(results[name], "Id")
    units = [name, full_name] if full_name in results and full_name != name else [name]
    unvisited = list(units)
    while unvisited:
        unit = unvisited.pop(0)
        for part in _list_units(results[unit], _PROPAGATION[action]):
            if part in results and part not in units and _accepts(results[part], action):
                units.append(part)
                unvisited.append(part)
    return units


def _accepts(result: ServiceResult, action: str) -> bool:
    """Return whether a unit can take an action that is passed on to it. systemd skips it in silence otherwise."""
    return action != "reloaded" or _get_property(result, "CanReload") != "no"


def _get_property(result: ServiceResult, name: str) -> str:
    """Return a property of a systemd unit; an empty string if it is not reported."""
    status = result.get("status")
    return str(status.get(name, "")) if isinstance(status, Mapping) else ""


def read_failures(results: Mapping[str, ServiceResult]) -> dict[str, str]:
    """Return, by service name, the message of each reload or restart that has failed."""
    overdue = read_overdue(results)
    failed = [name for name, result in results.items() if result.get("failed") and name not in overdue]
    return {name: _get_message(results[name]) for name in failed}


def _get_message(result: ServiceResult) -> str:
    """Return the result's message as one short line."""
    words = str(result.get("msg") or "no message").split()
    return escape_controls(" ".join(words))[:_MAX_MESSAGE_LENGTH].rstrip(".")
