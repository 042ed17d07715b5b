# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_services: update certificate copies, and follow the notification of the services.

The service manager (service_reloads.py) and the user's tasks run between these steps:

1. Without ``observed``: the host updates the copies, and reports the pending keys.
2. With the services' states: the host records which are running, and the result lists the reloads and restarts.
3. With the outcome: the host verifies the services and records what they have loaded. It restores the previous version
   of a key that they have rejected (service_outcomes.py decides); steps 2 and 3 are then repeated for those keys.
"""

from __future__ import annotations

import copy
from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import FormatError
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._protocol import key_services as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible import task_messages
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.host_reply import HostReply, KeysFailed, explain_malformed_reply
from .._ansible.outcomes import Outcome
from .._ansible.step_deadlines import ServiceOverdue
from .._certificates import observed_certificates
from .._lifecycle.provisioning import earlier_actions, service_outcomes, service_states
from .._lifecycle.provisioning.service_outcomes import Notification, Verdict, add_error
from .._lifecycle.provisioning.service_states import State
from .._state.ledger import host_claims, standing
from .._state.ledger.entries import observed_keys
from .._state.vault.contract import Vault
from .._state.vault.open import EmptyVault

if TYPE_CHECKING:
    from .._lifecycle.trust import delivered_crls, members

_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task) -> TaskResult:
    """Run the step that the option ``observed`` selects.

    Raises:
        KeysFailed: A key has a problem.
    """
    observed = task.params["observed"]
    if observed is None:
        result = dict(task.call(protocol.UPDATE, None).raw)
        notification = service_outcomes.start(result["results"])
        if not task.check_mode:  # in which earlier tasks have only predicted their certificates
            service_outcomes.note_unready_keys(notification, result["results"])
        _record_loaded(task, result["results"])
    else:
        notification = copy.deepcopy(observed["notification"])
        step = _record_attempt if "before" in observed else _conclude
        result = step(task, notification, observed)

    result["notification"] = notification
    result["services"] = service_outcomes.list_services(notification["pending"])
    result["switched"] = [row for row in service_outcomes.list_notified(notification) if row["old_key_id"]]
    if notification["errors"]:
        raise KeysFailed({**result, **Failure.of_keys(notification["errors"]).build_result()})
    return result


def run_as_member(membership: members.Membership, step: members.TrustStep, task: _Task) -> TaskResult:
    """Take one step in the update of ``ca_file`` and ``crl_file``, if the host has any and is in service."""
    # Not at the top: most hosts have neither file.
    from .._lifecycle.trust import members

    host = task.describe_host()
    if not members.is_member(host, task.params["keys"]):
        return {"changed": False, **members.TrustValues(is_member=False)}
    return step(members.Member(host, task.params["keys"], membership, task.transport == "local"))


def run_as_station(station: delivered_crls.Station, task: _Task) -> TaskResult:
    """Plan the renewal of the CRLs that a host's delivered certificates need. The host is not contacted."""
    # Not at the top: most hosts deliver nothing.
    from .._lifecycle.trust import delivered_crls

    return delivered_crls.plan(station, task.describe_host(), task.transport == "local")


def list_used_crls(task: _Task) -> TaskResult:
    """Return which CRLs are known to be used. The host is not contacted."""
    # Not at the top: most hosts deliver nothing.
    from .._lifecycle.trust import delivered_crls

    return delivered_crls.list_used(task.describe_host())


def _select_items(task: _Task, keys: Collection[str]) -> list[protocol.KeyItem]:
    return [item for item in task.params["keys"] if item["key"] in keys]


def _record_attempt(task: _Task, notification: Notification, observed: Mapping[str, Any]) -> TaskResult:
    """Have the host record which services are running, and return the actions for the service manager."""
    before = service_states.read_states(observed["before"])
    running_states = (State.RUNNING, State.RELOADING, State.STARTING)
    services = service_outcomes.list_services(notification["pending"])
    request = protocol.AttemptRequest(
        running=[name for name, found in before.items() if found.state in running_states],
        failed=[name for name, found in before.items() if found.state is State.FAILED],
        parts={name: service_states.list_parts(name, observed["before"]) for name in services},
        versions={row["key"]: row["version"] or "" for row in service_outcomes.list_notified(notification)},
        stamps=earlier_actions.list_stamps(observed["before"]),
    )
    keys = {row["key"] for row in notification["pending"]}
    reply = task.call(protocol.ATTEMPT, request, keys=_select_items(task, keys), observed=None)
    with explain_malformed_reply("its services"):
        if (
            not isinstance(reply.relay, dict)
            or reply.relay.keys() != keys
            or {row["key"] for row in reply.results} != keys
        ):
            raise FormatError("the keys do not match the task")

    notification["expected"] = reply.relay
    notification["unknown"] = {name: found.message for name, found in before.items() if found.state is State.UNKNOWN}
    notification["unverified"] = [item["key"] for item in _select_items(task, keys) if not item["verify"]]
    service_outcomes.note_parts(notification, request["parts"])
    service_outcomes.note_unreloadable_units(notification, observed["before"])
    service_outcomes.note_idle_services(notification, before)
    planned = service_outcomes.plan_actions(notification, before)
    restarts = [action for action in planned if action["state"] == "restarted"]
    notification["restarted"] = service_outcomes.list_reached_units(restarts, observed["before"])
    attempts = [row for row in reply.results if row["key"] in request["versions"]]
    actions = earlier_actions.settle(notification, planned, attempts, observed["before"])
    notified = {action["name"] for action in planned}
    reached = service_outcomes.list_reached_units(planned, observed["before"])
    service_outcomes.note_unreached_parts(notification, reached)
    for name in request["failed"]:
        if name not in notified and service_outcomes.list_notified(notification):
            messages.report(
                Message("failed-service-not-started", f"{name} had failed before this run, and is not started")
            )
    for name in service_outcomes.list_unverified_services(notification):
        if not (service_states.has_process(observed["before"][name]) or notification["parts"].get(name)):
            cause = (
                f"systemd tracks no process for {name}, so only verify can prove that the service works with a new key"
            )
            messages.report(Message("service-without-process", cause))
    return {"changed": False, "results": notification["pending"], "actions": actions}


def _conclude(task: _Task, notification: Notification, observed: Mapping[str, Any]) -> TaskResult:
    """Have the host verify and record what the services have loaded, and restore the keys that they have rejected."""
    rows = notification["pending"]
    notification["pending"] = []
    if task.check_mode:
        for name, message in notification["unknown"].items():
            messages.report(Message("unknown-service", f"the service {name} cannot be notified ({message})"))
        for name in notification["busy"].keys() - notification["unknown"].keys():
            cause = f"the service {name} cannot be notified (it {notification['busy'][name]})"
            messages.report(Message("busy-service", cause))
        for name in notification["unreloadable"]:
            cause = f"the service {name} cannot be notified (systemd cannot reload it)"
            messages.report(Message("reload-would-fail", cause))
        for name in notification["failed_earlier"]:
            cause = f"the last reload or restart of {name} has failed, so its key would be restored"
            messages.report(Message("earlier-reload-failed", cause))
        return {"changed": False, "results": rows}

    finished_round = service_outcomes.read_round(observed)
    notification["slow"] += [*notification["busy"], *finished_round.overdue, *finished_round.unanswered]
    verdicts = {}
    confirmations = {}
    searched = {row["key"]: _list_searched_units(task, notification, row["key"], observed) for row in rows}
    replaced = [row for row in rows if searched[row["key"]] and row["old_key_id"] not in (None, row["key_id"])]
    stolen = _find_stolen(task, {str(row["old_key_id"]) for row in replaced})
    for row in rows:
        service_outcomes.note_skipped_services(notification, row, finished_round)
        verdict = service_outcomes.evaluate(row, notification, finished_round)
        verdicts[row["key"]] = verdict
        confirmations[row["key"]] = protocol.Confirmation(
            version=row["version"] or "",
            verify=verdict.verifies,
            is_stopped=verdict.is_stopped,
            succeeded=not verdict.failures,
            open_actions=earlier_actions.list_open(notification, row["key"], row["version"] or "", finished_round),
            units=searched[row["key"]],
            was_stolen=row["old_key_id"] in stolen,
        )
    reply = _confirm(task, notification, confirmations, verdicts)
    with explain_malformed_reply("its services"):
        if [row["key"] for row in reply.results] != list(verdicts):
            raise FormatError("the keys do not match the task")

    to_restore = {}
    untried = []
    for row, outcome in zip(rows, reply.results, strict=True):
        if not outcome["is_same_version"]:
            cause = f"{outcome['key']}: another run has changed it meanwhile, and notifies its services"
            messages.report(Message("overtaken-by-another-run", cause, place=outcome["key"]))
            continue
        if _needs_attempt(task, notification, outcome):
            untried.append(row)
            continue
        previous = _record_outcome(task, notification, outcome, verdicts[outcome["key"]])
        if previous:
            to_restore[outcome["key"]] = previous
    if to_restore:
        _restore(task, notification, to_restore)
    notification["pending"] += untried
    notification["ended"] = [name for name in observed["actions"] if name not in finished_round.overdue]
    notification["busy"] = {}
    notification["failed_earlier"] = {}
    notified = [outcome["key"] for outcome in reply.results if outcome["is_same_version"]]
    _record_observations(task, notification, notified, to_restore)
    return {"changed": bool(to_restore), "results": rows}


def _get_cleared(task: _Task) -> service_outcomes.Cleared | None:
    """Return what stands in for the vault, if that has failed."""
    return (task.params["observed"] or {}).get("cleared")


def _find_stolen(task: _Task, key_ids: set[str]) -> Collection[str]:
    """Return those of the keys that are banned or, if the vault has failed, may be."""
    cleared = _get_cleared(task)
    if cleared is not None:
        return key_ids.difference(cleared)
    return standing.find_banned(task.vault, key_ids) if key_ids else ()


def _find_restore_obstacle(task: _Task, previous: protocol.Previous) -> str | None:
    return service_outcomes.find_restore_obstacle(previous, task.vault, _get_cleared(task))


def _list_searched_units(
    task: _Task, notification: Notification, key: str, observed: Mapping[str, Any]
) -> list[protocol.Unit]:
    """Return the running units that the host must search for a key's old certificate."""
    (item,) = _select_items(task, [key])
    if item["verify"] or not item["search"] or key in notification["restored"]:
        return []
    names = [name for name in notification["expected"].get(key, ()) if not notification["parts"].get(name)]
    return [
        service_states.describe_unit(name, observed["after"].get(name, {}), name in notification["restarted"])
        for name in names
    ]


def _confirm(
    task: _Task,
    notification: Notification,
    confirmations: Mapping[str, protocol.Confirmation],
    verdicts: dict[str, Verdict],
) -> HostReply[None, protocol.ConfirmationRow]:
    """Run the step ``confirm``. If its checks miss the deadline, add that to their verdicts, and omit them."""
    items = _select_items(task, verdicts)
    try:
        return task.call(protocol.CONFIRM, dict(confirmations), keys=items, observed=None)
    except ServiceOverdue as overdue:
        finding = f"gave no answer within {overdue.seconds} seconds"

    for item in items:
        key = item["key"]
        if item["verify"] and confirmations[key]["verify"]:
            services = [*item["reload"], *item["restart"]]
            notification["slow"] += services
            subject = " and ".join(services) or "its service"
            verdict = verdicts[key]
            failures = (*verdict.failures, f"the check of {subject} {finding}")
            verdicts[key] = replace(verdict, failures=failures, is_undecided=not verdict.failures)
            confirmations[key]["succeeded"] = False
    unchecked = [{**item, "verify": None} for item in items]
    return task.call(protocol.CONFIRM, dict(confirmations), keys=unchecked, observed=None)


def _needs_attempt(task: _Task, notification: Notification, outcome: protocol.ConfirmationRow) -> bool:
    """Return whether a key stays in place although an earlier action has failed, and so needs another attempt."""
    key = outcome["key"]
    blamed = [keys for name, keys in notification["failed_earlier"].items() if name in notification["expected"][key]]
    if not blamed:
        return False
    if key in notification["restored"] or not any(key in keys for keys in blamed) or not outcome["previous"]:
        return True
    return _find_restore_obstacle(task, outcome["previous"]) is not None


def _record_loaded(task: _Task, rows: Collection[protocol.Row]) -> None:
    """Record for the status which keys need no notification, as when a shared certificate is installed again."""
    loaded = {row["key"] for row in rows if not (row["pending"] or row["error"])}
    if task.check_mode or not loaded:
        return

    def change(keys: observed_keys.ObservedKeys) -> None:
        for key in keys.keys() & loaded:
            keys[key].is_pending = False

    observed_keys.update(task.vault, task.host, change)


def _record_observations(
    task: _Task, notification: Notification, notified: Collection[str], previous: Mapping[str, protocol.Previous]
) -> None:
    """Record for the status which keys the services have loaded and which were restored."""
    unseen = {item["key"] for item in task.params["keys"] if item["verify"]}.difference(notification["seen"])
    loaded = {*notification["confirmed"], *notification["recovered"]} - unseen

    def change(keys: observed_keys.ObservedKeys) -> None:
        for key in previous.keys() & notification["restored"]:
            if not previous[key]["certificate"]:
                keys.setdefault(key, observed_keys.ObservedKey(has_services=True))
        for key in keys.keys() & notified:
            keys[key].is_pending = key not in loaded
            if key in previous and key in notification["restored"]:
                keys[key].set_certificate(observed_certificates.read_certificate(previous[key]["certificate"]))
                keys[key].set_rolled_back()

    observed_keys.update(task.vault, task.host, change)


def _record_outcome(
    task: _Task, notification: Notification, outcome: protocol.ConfirmationRow, verdict: Verdict
) -> protocol.Previous | None:
    """Add one key's outcome to the notification, and return the previous version if that is to be restored."""
    key = outcome["key"]
    was_restored = key in notification["restored"]
    failures = list(verdict.failures)
    if outcome["problem"]:
        failures.append(f"verify failed: {outcome['problem']}")
    notification["down"] |= verdict.is_down

    if outcome["doubt"] and not failures:
        (doubt,) = task_messages.read_from_host([outcome["doubt"]])
        notification["doubts"][key] = doubt.dump()
        messages.report(doubt)
        return None
    if not failures:
        if outcome["is_seen"]:
            notification["seen"].append(key)
        if outcome["previous"] and not _find_restore_obstacle(task, outcome["previous"]):
            notification["stopped"].append(key)
        notification["recovered" if was_restored else "confirmed"].append(key)
        if was_restored:
            recovery = "The services work with them now; the failure was before the restore"
            add_error(notification, key, f"{recovery}", _offer_retry(key))
        return None
    if was_restored:
        notification["down"] |= bool(outcome["problem"])
        finding = "THE SERVICES STILL FAIL"
        if verdict.is_undecided and not outcome["problem"]:
            finding = "It is not known yet whether the services work with them, so check them now"
        add_error(
            notification,
            key,
            f"{finding}: {'; '.join(failures)}",
            Remedy(steps=verdict.remedy.steps) + _offer_retry(key),
        )
        return None

    add_error(notification, key, "; ".join(failures), Remedy(steps=verdict.remedy.steps))
    if not (verdict.blames_key or outcome["problem"]):
        add_error(notification, key, "The present key and certificate stay in place", _offer_retry(key))
        return None
    previous = outcome["previous"]
    obstacle = _find_restore_obstacle(task, previous) if previous else outcome["obstacle"]
    if obstacle:
        notification["down"] |= bool(outcome["problem"])
        add_error(
            notification, key, f"The present key and certificate stay in place, because {obstacle}", _offer_retry(key)
        )
        return None
    return previous


def _offer_retry(key: str) -> Remedy:
    """Return the remedy for a key whose services have failed."""
    remedy = offer("Fix the cause, and run this again", "repair_service", key=key)
    return remedy + "; nothing is generated or ordered twice"


def _restore(task: _Task, notification: Notification, to_restore: Mapping[str, protocol.Previous]) -> None:
    """Have the host restore these previous versions, and begin the second round for them."""
    versions = {key: previous["version"] for key, previous in to_restore.items()}
    reply = task.call(protocol.RESTORE, versions, keys=_select_items(task, versions), observed=None)
    for row in reply.results:
        if row["error"]:
            notification["down"] = True
            add_error(
                notification,
                row["key"],
                f"RESTORING FAILED: {row['error']['message']}",
                remedies.read(row["error"]) + _offer_retry(row["key"]),
            )
            continue
        notification["pending"].append(row)
        notification["restored"].append(row["key"])
        add_error(notification, row["key"], "The previous key and certificate were restored")
    notification["expected"] = {}

    if task.vault is None or isinstance(task.vault, EmptyVault) or not notification["pending"]:
        return
    restored = [(to_restore[key]["key_id"], f"restored: {key}") for key in notification["restored"]]
    # The services must get the restored keys even if the vault fails.
    failure = Outcome.attempt(lambda: _log_restored(task, restored)).failure
    if failure:
        cause = f"the restore is not in the event log: {failure.message}"
        messages.report(Message("restore-not-logged", cause, Remedy(steps=tuple(failure.remedies))))


def _log_restored(task: _Task, restored: list[tuple[str, str]]) -> None:
    keys = host_claims.list_event_keys(task.required_vault, task.host, restored)
    task.log.write("rotate", "failed", keys, "the services did not work with the new keys or certificates")
