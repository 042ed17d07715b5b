# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the statistics of one run of ansible-playbook from the results of the collection's tasks.

Only numbers, one digest, host and service names and key references are written, and no message. References come from
results and never from options, where one that the product refuses may contain a PIN. A result in an unexpected form is
ignored, and never fails the play.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from ...module_utils._base.errors import KeyLost
from .apply_statistics import Call
from .rotation_statistics import RotatedKey, read_disk_outcomes, read_rotated_keys

FORMAT = "keyops-job-statistics/1"
ARCHIVE = "keyops.lifecycle.key_archive"
PROVISION = "keyops.lifecycle._provision"
ROTATE = "keyops.lifecycle._rotate"
DISKS = "keyops.lifecycle.disk_keys"
GENERATE = "keyops.lifecycle.private_key"
AUDIT = "keyops.lifecycle.fleet_audit"
LOG = "keyops.lifecycle.lifecycle_log_info"
PEOPLE = "keyops.lifecycle._people_keys"
SERVE = "keyops.lifecycle._serve"
_MODULES_OF_ROUTINES = {
    "keyops.lifecycle._people": PEOPLE,
}
#: The totals of a station that are counted.
_PEOPLE_COUNTS = ("listed", "changed", "failed")
#: The audit's finding for a lost key. Its ID is stable.
_LOST_KEY_FINDING = "KL031"


@dataclass
class Statistics:
    """The statistics of a run so far.

    Attributes:
        keys: The number of keys to archive by outcome, or None if there were none. A ``pending`` key should be in the
            vault but is not: the task failed, the host was unreachable, or the run was in check mode. A lost key is
            only in ``failed_keys``.
        hosts: The numbers of failed and unreachable hosts.
        log: ``valid``, the number of ``problems``, and the ``head`` of a valid event log; or None if the run did not
            verify the log.
        rotation: By host and key reference, what a rotation has done.
        partial_hosts: The hosts whose ``rotation`` lacks the keys of a list that cannot be read.
        failed_hosts: The hosts that have failed or were unreachable.
        failed_keys: By host, the references of the keys that have failed or are lost.
        slow_services: By host, the services that have missed a deadline, or were still busy with an earlier action.
        people: By station, the numbers of people who are listed, for whom something has changed, and who have a
            problem.
    """

    keys: dict[str, int] | None = None
    hosts: dict[str, int] = field(default_factory=lambda: dict.fromkeys(("failed", "unreachable"), 0))
    log: dict[str, Any] | None = None
    rotation: dict[str, dict[str, RotatedKey]] = field(default_factory=dict)
    partial_hosts: list[str] = field(default_factory=list)
    failed_hosts: list[str] = field(default_factory=list)
    failed_keys: dict[str, list[str]] = field(default_factory=dict)
    slow_services: dict[str, list[str]] = field(default_factory=dict)
    people: dict[str, dict[str, int]] = field(default_factory=dict)

    def take_failure(self, host: str, is_unreachable: bool = False) -> None:
        """Record that a task has failed on a host, in case the run is killed before ``finish``."""
        if host not in self.failed_hosts:
            self.failed_hosts.append(host)
            self.hosts["unreachable" if is_unreachable else "failed"] += 1

    def take_problem(self, host: str, place: str) -> None:
        """Record a problem, which fails the run although no task has failed for it. Call this after ``finish``."""
        self.take_failure(host)
        if place:
            self._update_failed_keys(host, [place])

    def finish(self, failures: Mapping[str, int], unreachable: Mapping[str, int]) -> None:
        """Record Ansible's final counts of failed tasks by host. They leave out the failures that were rescued."""
        failed_hosts = {host for host, count in failures.items() if count}
        unreachable_hosts = {host for host, count in unreachable.items() if count}
        self.hosts = {"failed": len(failed_hosts), "unreachable": len(unreachable_hosts)}
        self.failed_hosts = sorted(failed_hosts | unreachable_hosts)

    def take_keys(self, host: str, action: str, result: Mapping[str, Any], check_mode: bool) -> bool:
        """Record which of a host's keys a task or loop has rotated or failed for; return whether its module does so."""
        if action not in (ARCHIVE, PROVISION, GENERATE, DISKS, ROTATE, AUDIT, SERVE):
            return False
        self._record_slow_services(host, result)
        loop_results = [row for row in _list_rows(result) if "ansible_loop_var" in row]
        for task_result in loop_results or [result]:
            if action == ROTATE:
                self._record_rotation(host, task_result, check_mode)
            elif action == AUDIT:
                self._record_audit(task_result)
            elif _has_failed(task_result):
                self._update_failed_keys(host, _list_failed_keys(action, task_result))
                self._record_service_errors(host, task_result)
        return True

    def take_apply(self, host: str, call: Call, result: Mapping[str, Any], check_mode: bool) -> None:
        """Record a step of a call of the role apply. Its result is that of a provisioning, with one of a rotation."""
        if not call.is_counted and ("archived" in result or "disks" in result):
            call.is_counted = True
            self._count_provisioned(result, None, check_mode)

        self._record_slow_services(host, result)
        rotated = read_rotated_keys(result, check_mode) or {}
        failed = {key for key, row in rotated.items() if row["outcome"] == "failed"}
        if _has_failed(result):
            failed.update(_list_failed_keys(PROVISION, result), map(str, _get_mapping(result, "uncertified")))
            failed.update(_list_service_errors(result))

        finished = call.failed_keys.intersection(rotated)
        call.failed_keys = (call.failed_keys - finished) | failed
        self._update_failed_keys(host, call.all_failed_keys, superseded=finished)
        if rotated:
            self.rotation.setdefault(host, {}).update(rotated)
        self._mark_failed(host, call.all_failed_keys)

    def take_people(self, host: str, action: str, result: Mapping[str, Any]) -> bool:
        """Record a station's totals, and return whether the result has any. They include the run's earlier tasks."""
        totals = result.get("totals")
        if action != PEOPLE or not isinstance(totals, Mapping):
            return False
        self.people[host] = {name: totals[name] for name in _PEOPLE_COUNTS if isinstance(totals.get(name), int)}
        return True

    def _record_slow_services(self, host: str, result: Mapping[str, Any]) -> None:
        services = result.get("services")
        names = services.get("_slow") if isinstance(services, Mapping) else None
        if isinstance(names, list):
            self.slow_services[host] = sorted({*self.slow_services.get(host, ()), *map(str, names)})

    def _record_service_errors(self, host: str, result: Mapping[str, Any]) -> None:
        """Record the keys whose services have failed, as after a rotation has written their ``crl_file``."""
        keys = _list_service_errors(result)
        self._update_failed_keys(host, keys)
        self._mark_failed(host, keys)

    def _mark_failed(self, host: str, keys: Iterable[str]) -> None:
        """Replace the outcome that a rotation has reported for these keys."""
        for key in self.rotation.get(host, {}).keys() & keys:
            self.rotation[host][key]["outcome"] = "failed"

    def _record_audit(self, result: Mapping[str, Any]) -> None:
        """Record the lost keys of all hosts from a result of fleet_audit, if its findings fail the run."""
        audit = result.get("audit")
        if not result.get("reached") or not isinstance(audit, Mapping):
            return
        for finding in _list_rows(audit, "findings"):
            if finding.get("id") == _LOST_KEY_FINDING and not finding.get("accepted"):
                self._update_failed_keys(str(finding.get("host")), [str(finding.get("place"))])

    def _record_rotation(self, host: str, result: Mapping[str, Any], check_mode: bool) -> None:
        """Record a result of applied_keys. The role calls it several times, and the last result for a key counts."""
        keys = read_rotated_keys(result, check_mode)
        if keys is None:
            return
        if result.get("_unreadable_lists") and host not in self.partial_hosts:
            self.partial_hosts.append(host)
        self.rotation.setdefault(host, {}).update(keys)
        failed = [key for key, row in keys.items() if row["outcome"] == "failed"]
        self._update_failed_keys(host, failed, superseded=keys)

    def _update_failed_keys(self, host: str, failed: Iterable[str], superseded: Iterable[str] = ()) -> None:
        keys = set(self.failed_keys.pop(host, ()))
        keys.difference_update(superseded)
        keys.update(failed)
        if keys:
            self.failed_keys[host] = sorted(keys)

    def take(self, action: str, result: Mapping[str, Any], options: Mapping[str, Any], check_mode: bool) -> bool:
        """Add the result of a finished task or loop to the playbook run's statistics.

        Return False, and count nothing, unless the module ``action`` archives keys or verifies the event log.
        """
        if action not in (ARCHIVE, PROVISION, DISKS, LOG) or result.get("is_resumed"):  # an earlier step had its rows
            return False
        rows = result.get("results")
        items = rows if isinstance(rows, list) else []
        if any(isinstance(row, Mapping) and "ansible_loop_var" in row for row in items):
            for row in items:
                self.take(action, row, (row.get("invocation") or {}).get("module_args") or {}, check_mode)
        elif action == LOG:
            self._record_log(result)
        elif action == PROVISION:
            self._count_provisioned(result, options.get("archive"), check_mode)
        elif action == DISKS and items:
            self._count_disks(items, check_mode)
        elif items:
            self._count_archived(items, check_mode)
        elif result.get("failed") or result.get("unreachable"):
            wanted = options.get("disks" if action == DISKS else "keys")
            self._count("pending", len(wanted) if isinstance(wanted, list) else 0)
        return True

    def _count_provisioned(self, result: Mapping[str, Any], to_archive: object, check_mode: bool) -> None:
        archived = result.get("archived")
        if isinstance(archived, Mapping) and not archived.get("skipped"):
            self.take(ARCHIVE, archived, {"keys": to_archive}, check_mode)
        self._count_disks(result.get("disks"), check_mode)

    def _count_archived(self, rows: Iterable[Mapping[str, Any]], check_mode: bool) -> None:
        for row in rows:
            # A lost key adds to no count, but the counts are exported even if all keys are lost.
            self._count(_classify(row, check_mode), 0 if row.get("state") == "lost" else 1)

    def _count_disks(self, rows: object, check_mode: bool) -> None:
        for outcome in read_disk_outcomes(rows, check_mode).values():
            self._count({"rotated": "archived", "unchanged": "present"}.get(outcome, "pending"))

    def _count(self, outcome: str, keys: int = 1) -> None:
        """Add a number of keys to the count of one outcome: archived, present, refused or pending."""
        if not self.keys:
            self.keys = {"archived": 0, "present": 0, "refused": 0, "pending": 0}
        self.keys[outcome] += keys

    def _record_log(self, result: Mapping[str, Any]) -> None:
        """Record the result of verifying the event log."""
        problems = result.get("problems")
        head = result.get("head")
        if not isinstance(problems, list) or not isinstance(head, Mapping):
            return
        number = head.get("number")
        digest = str(head.get("digest"))
        valid = result.get("valid") is True
        verified_head = None
        if valid and isinstance(number, int) and re.fullmatch("[0-9a-f]{64}", digest):
            verified_head = {"number": number, "digest": digest}
        self.log = {"valid": valid, "problems": len(problems), "head": verified_head}

    def write(self, path: Path, **more: object) -> None:
        """Replace the statistics file atomically, readable only by its owner. ``more`` has further members for it."""
        draft = path.with_name(f".{path.name}.{os.getpid()}")
        descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            file.write(json.dumps({"format": FORMAT, **vars(self), **more}))
        os.replace(draft, path)


def name_counted_module(action: str) -> str:
    """Return the name under which a task's results count. A routine's step returns those of its main module."""
    return _MODULES_OF_ROUTINES.get(action, action)


def _has_failed(result: Mapping[str, Any]) -> bool:
    """Return whether a task has failed, or a later one will fail for its result, as for a lost key."""
    return bool(result.get("failed") or result.get("fails_later") or result.get("error_class") == KeyLost.__name__)


def _get_mapping(result: Mapping[str, Any], member: str) -> Mapping[str, Any]:
    """Return a dictionary in a result, or an empty one if the member is missing or malformed."""
    value = result.get(member)
    return value if isinstance(value, Mapping) else {}


def _list_rows(result: Mapping[str, Any], member: str = "results") -> list[Mapping[str, Any]]:
    """Return the well-formed items of a list in a result."""
    rows = result.get(member)
    if not isinstance(rows, list):
        return []
    return [row for row in rows if isinstance(row, Mapping)]


def _list_service_errors(result: Mapping[str, Any]) -> list[str]:
    """Return the keys whose services have failed."""
    services = _get_mapping(result, "services")
    return [str(key) for key in _get_mapping(services, "errors")]


def _list_failed_keys(action: str, result: Mapping[str, Any]) -> list[str]:
    """Return the keys that a failed result of a module that generates or archives keys is known to be about."""
    keys = [row.get("key") for row in _list_rows(result) if row.get("refusal")]
    disks = read_disk_outcomes(result.get("results" if action == DISKS else "disks"), check_mode=False)
    keys += [device for device, outcome in disks.items() if outcome == "failed"]
    for member in ("failed_keys", "lost_keys"):
        if isinstance(result.get(member), (list, Mapping)):
            keys.extend(result[member])
    return [key for key in keys if isinstance(key, str)]


def _classify(row: Mapping[str, Any], check_mode: bool) -> str:
    """Return the outcome for one key in the ``results`` of the module key_archive.

    It is ``archived`` (by this task), ``present`` (archived earlier), ``refused``, or ``pending`` (not archived yet).
    """
    state = row.get("state")
    changed = bool(row.get("changed"))
    if state == "archived" and not (changed and check_mode):
        return "archived" if changed else "present"
    return "refused" if state == "refused" else "pending"
