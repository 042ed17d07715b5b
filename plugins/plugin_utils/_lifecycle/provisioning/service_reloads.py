# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Have the service manager reload or restart the services of the pending keys.

Its failures are only collected, so that one service does not leave the others with their old keys. The next step of
key_services evaluates them.

- Ansible turns the reload or restart of a unit that is reloading into a start, which does nothing. Such a unit is
  notified once it has finished, or not at all.
- A unit may be active as soon as its process exists, and exit when it reads the key. Where no ``verify`` would reveal
  that, the services are queried again after the settling time.
- systemd's start limit counts automatic and manual starts, and then refuses both. A unit's failed state, and with it
  that count, is therefore reset before each restart. Otherwise a unit that has rejected its new key would stay down
  with the restored one, and a unit that several runs restart in quick succession would seem to reject a good key.
- The parts of a unit without a process (service_states.py) are observed too.
- A call that misses its deadline is left running. The units that it may affect get no other action.
- All services of a host share each pause, and check mode has none.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from time import sleep
from typing import Any

from ....module_utils._base.errors import OptionError
from ....module_utils._protocol.common import TaskResult
from ..._ansible import joined_results
from . import service_outcomes, service_states

#: Runs ``ansible.builtin.service`` with a name and a state; in check mode if the third argument is true.
#: For the state ``RESET``, which that module lacks, it runs ``systemctl reset-failed``.
Manager = Callable[[str, str, bool], TaskResult]
#: Runs key_services with this value of ``observed``. A key's problem is returned, not raised.
RunStep = Callable[[dict[str, Any]], TaskResult]
#: By service name.
_Results = dict[str, service_states.ServiceResult]

RESET = "reset"
_MAX_SETTLING_TIME = 3600


def check_settling_time(seconds: float) -> None:
    """Raise OptionError unless the settling time is in its range."""
    if not 0 <= seconds <= _MAX_SETTLING_TIME:
        raise OptionError(f"keyops_settling_time must be from 0 to {_MAX_SETTLING_TIME} seconds, not {seconds:g}")


def reload(
    pending: TaskResult, run_step: RunStep, manager: Manager, settling_time: float, check_mode: bool
) -> TaskResult:
    """Notify the services that a result of key_services lists, and add ``observed`` for the step that verifies them."""
    observed: dict[str, Any] = {"actions": {}, "after": {}, "exited": [], "failure": None}
    if not pending["services"]:
        return {**pending, "observed": {**observed, "notification": pending["notification"]}}

    before = _query_with_parts(manager, pending["services"])
    result = run_step({"notification": pending["notification"], "before": before})
    requested = {action["name"]: action["state"] for action in result["actions"]}
    replies: _Results
    if check_mode:
        replies = {name: manager(name, state, False) for name, state in requested.items()}
    else:
        parts = service_outcomes.list_expected_parts(result["notification"], requested)
        replies = _notify(manager, requested, parts, before)
        unverified = service_outcomes.list_unverified_services(result["notification"])
        overdue = service_states.read_overdue(replies)
        undecided = service_outcomes.list_expected_parts(result["notification"], overdue)
        _await_restarts(manager, [part for part in parts if part not in undecided])
        restarts = [action for action in result["actions"] if action["state"] == "restarted"]
        restarted = service_outcomes.list_reached_units(restarts, before)
        skipped = [name for name in requested if service_states.is_reloading(replies[name])]
        units = [*requested, *(part for part in parts if part not in requested)]
        observed.update(
            _observe(manager, units, restarted, [*skipped, *overdue, *undecided], unverified, settling_time)
        )
        observed["after"] = {**before, **observed["after"]}  # for the services that an earlier action has settled
        for name in overdue:
            if service_states.has_failed(observed["after"][name]) and not service_states.has_failed(before[name]):
                replies[name] = {"failed": True, "msg": "after its deadline"}

    observed["notification"] = result["notification"]
    observed["actions"] = {name: service_states.shorten(reply) for name, reply in replies.items()}
    earlier = [pending]
    for reply in replies.values():
        earlier.append({"changed": reply.get("changed"), "warnings": reply.get("warnings")})
    return joined_results.join(earlier, {**result, "observed": observed})


def _notify(manager: Manager, requested: Mapping[str, str], parts: Collection[str], before: _Results) -> _Results:
    """Reload or restart each service as soon as it is not reloading, and return the replies.

    The reply for a unit that was never notified shows it as reloading. ``parts`` are those that must be running.
    """
    replies: _Results = {}
    found = {name: before[name] for name in requested}
    for pause in (*service_outcomes.RELOAD_PAUSES, None):
        for name, query in found.items():
            blocker = _find_overlapping(name, service_states.read_overdue(replies), before)
            if blocker:
                replies[name] = service_states.build_overdue_result(f"must wait for {blocker}")
            elif service_states.is_reloading(query):
                replies[name] = {"status": query["status"]}
            elif requested[name] == "restarted":
                replies[name] = _restart(manager, name, parts, before)
            else:
                replies[name] = manager(name, requested[name], False)
        # This includes a unit that has begun to reload since the query.
        reloading = [name for name in found if service_states.is_reloading(replies[name])]
        if pause is None or not reloading:
            break
        sleep(pause)
        found = _query(manager, reloading)
    return replies


def _restart(manager: Manager, name: str, parts: Collection[str], before: _Results) -> service_states.ServiceResult:
    """Reset the start limit of a unit and of the parts that it restarts, restart it, and return the reply.

    A part that is not in ``parts`` had failed for another reason, and keeps that state. A failed reset matters only if
    the restart fails too.
    """
    reached = service_states.list_reached_units(name, "restarted", before)
    units = [name, *(unit for unit in reached[1:] if unit in parts)]
    resets = {unit: manager(unit, RESET, False) for unit in units if service_states.has_start_limit(before[unit])}
    reply = manager(name, "restarted", False)

    reset_failures = {**service_states.read_failures(resets), **service_states.read_overdue(resets)}
    restart_failure = service_states.read_failures({name: reply}).get(name)
    if not (restart_failure and reset_failures):
        return reply
    notes = [f"systemctl reset-failed {unit} had failed: {message}" for unit, message in reset_failures.items()]
    return {**reply, "msg": "; ".join([*notes, restart_failure])}


def _find_overlapping(name: str, overdue: Iterable[str], before: _Results) -> str | None:
    """Return an overdue service whose action may affect the same unit as one on this service."""
    units = set(service_states.list_affected_units(name, before))
    for other in overdue:
        if units.intersection(service_states.list_affected_units(other, before)):
            return other
    return None


def _await_restarts(manager: Manager, parts: Iterable[str]) -> None:
    """Wait for the parts that are still restarting. systemctl waits only for the unit that it was given."""
    for pause in service_outcomes.RELOAD_PAUSES:
        parts = [name for name, query in _query(manager, parts).items() if service_states.is_restarting(query)]
        if not parts:
            return
        sleep(pause)


def _observe(
    manager: Manager,
    units: Collection[str],
    restarted: Collection[str],
    skipped: Collection[str],
    unverified: Collection[str],
    settling_time: float,
) -> dict[str, Any]:
    """Return the services' final states as ``after``, and as ``exited`` those that systemd has restarted meanwhile."""
    first = _query(manager, units)
    notified = [name for name in units if name not in skipped]
    running = [name for name in notified if service_states.is_running(first[name])]
    watched = [name for name in running if name in unverified]

    after = dict(first)
    if settling_time and any(name in restarted for name in watched):
        sleep(settling_time)
        after.update(_query(manager, running))
    for pause in service_outcomes.RELOAD_PAUSES:
        reloading = [name for name in watched if service_states.is_reloading(after[name])]
        if not reloading:
            break
        sleep(pause)
        after.update(_query(manager, reloading))

    count = service_states.count_automatic_restarts
    return {"after": after, "exited": [name for name in running if count(after[name]) > count(first[name])]}


def _query_with_parts(manager: Manager, names: Iterable[str]) -> _Results:
    """Query these services, and their direct and indirect parts."""
    results: _Results = {}
    remaining = list(names)
    while remaining:
        name = remaining.pop(0)
        if name not in results:
            results.update(_query(manager, [name]))
            remaining += service_states.list_direct_parts(results[name])
    return results


def _query(manager: Manager, names: Iterable[str]) -> _Results:
    return {name: service_states.shorten(manager(name, "started", True)) for name in names}
