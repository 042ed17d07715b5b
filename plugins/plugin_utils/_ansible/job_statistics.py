# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect the statistics of one run of ansible-playbook from the results of the collection's tasks.

Only numbers, one digest, host and service names and key references are written, and no message. A reference that
the product refuses may contain a PIN, which is masked. A result in an unexpected form is ignored, and never fails the
play.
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
from .rotation_statistics import RotatedKey, read_disk_outcomes, read_rotated_keys

FORMAT = "keyops-job-statistics/1"
ARCHIVE = "keyops.lifecycle.key_archive"
APPLY = "keyops.lifecycle._apply"
PROVISION = "keyops.lifecycle._provision"
ROTATE = "keyops.lifecycle._rotate"
SERVE = "keyops.lifecycle._serve"
DISKS = "keyops.lifecycle.disk_keys"
GENERATE = "keyops.lifecycle.private_key"
AUDIT = "keyops.lifecycle.fleet_audit"
LOG = "keyops.lifecycle.lifecycle_log_info"
PEOPLE = "keyops.lifecycle._people"
#: The steps of the roles that work on a host's keys. Each result has some of the members of that of ``APPLY``.
_STEPS = (APPLY, PROVISION, ROTATE, SERVE)
#: The totals of a station that are counted.
_PEOPLE_COUNTS = ("listed", "changed", "failed")
#: The audit's finding for a lost key. Its ID is stable.
_LOST_KEY_FINDING = "KL031"
#: The PIN in a PKCS#11 URI that is within a JSON string.
_PIN = re.compile(r'(?<=pin-value=)(?:[^&;"\\]|\\.)+', re.IGNORECASE)


@dataclass
class _Call:
    """The latest call of one role on one host. A step's result replaces those of the call's earlier steps.

    Attributes:
        earlier_failed_keys: The keys that the role's earlier calls have failed. No call removes another's failures.
        failed_keys: The keys that have failed or are unfinished, according to the call's latest step.
        counted_keys: The keys and disks that are in the counts of archiving, since each later step repeats them.
    """

    earlier_failed_keys: set[str] = field(default_factory=set)
    failed_keys: set[str] = field(default_factory=set)
    counted_keys: set[str] = field(default_factory=set)

    @property
    def all_failed_keys(self) -> set[str]:
        """The keys that this call or an earlier one has failed."""
        return self.earlier_failed_keys | self.failed_keys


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
    #: By host and the action of the role's steps. It is not written.
    _calls: dict[str, dict[str, _Call]] = field(default_factory=dict)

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
        if action not in (*_STEPS, ARCHIVE, GENERATE, DISKS, AUDIT):
            return False
        loop_results = [row for row in _list_rows(result) if "ansible_loop_var" in row]
        for task_result in loop_results or [result]:
            if action in _STEPS:
                self._record_step(host, action, task_result, check_mode)
            elif action == AUDIT:
                self._record_audit(task_result)
            elif task_result.get("failed") or task_result.get("error_class") == KeyLost.__name__:  # it fails later
                self._update_failed_keys(host, _list_failed_keys(action, task_result))
        return True

    def list_hosts_with_failed_keys(self, action: str) -> list[str]:
        """Return the hosts on which the steps of one role have failed for a key, or have not finished one."""
        return [host for host, calls in self._calls.items() if action in calls and calls[action].all_failed_keys]

    def take_people(self, host: str, action: str, result: Mapping[str, Any]) -> bool:
        """Record a station's totals, and return whether the result has any. They include the run's earlier tasks."""
        totals = result.get("totals")
        if action != PEOPLE or not isinstance(totals, Mapping):
            return False
        self.people[host] = {name: totals[name] for name in _PEOPLE_COUNTS if isinstance(totals.get(name), int)}
        return True

    def _record_step(self, host: str, action: str, result: Mapping[str, Any], check_mode: bool) -> None:
        """Record a step of a role. One that is not resumed begins a new call."""
        calls = self._calls.setdefault(host, {})
        call = calls.get(action, _Call())
        if not result.get("is_resumed"):
            call = _Call(earlier_failed_keys=call.all_failed_keys)
        calls[action] = call

        if action != ROTATE:  # it does not check the archive of the keys that stay
            self._count_upkeep(call, result, check_mode)
        self._record_slow_services(host, result)

        failed = set(_list_failed_in_step(result))
        rotated = read_rotated_keys(result, check_mode)
        if rotated is not None:
            failed.update(key for key, row in rotated.items() if row["outcome"] == "failed")
            self.rotation.setdefault(host, {}).update(rotated)
            if result.get("_unreadable_lists") and host not in self.partial_hosts:
                self.partial_hosts.append(host)

        finished = call.failed_keys.intersection(rotated or ())
        call.failed_keys = (call.failed_keys - finished) | failed
        all_failed = set().union(*(latest.all_failed_keys for latest in calls.values()))
        self._update_failed_keys(host, all_failed, superseded=finished)
        self._mark_failed(host, all_failed)

    def _count_upkeep(self, call: _Call, result: Mapping[str, Any], check_mode: bool) -> None:
        """Count the archived keys and the disks that no earlier step of the call has reported."""
        archived = _list_rows(_get_mapping(result, "archived"))
        disks = _list_rows(result, "disks")
        self._count_archived([row for row in archived if str(row.get("key")) not in call.counted_keys], check_mode)
        self._count_disks([row for row in disks if str(row.get("key")) not in call.counted_keys], check_mode)
        call.counted_keys.update(str(row.get("key")) for row in [*archived, *disks])

    def _record_slow_services(self, host: str, result: Mapping[str, Any]) -> None:
        names = _get_mapping(result, "services").get("_slow")
        if isinstance(names, list):
            self.slow_services[host] = sorted({*self.slow_services.get(host, ()), *map(str, names)})

    def _mark_failed(self, host: str, keys: Iterable[str]) -> None:
        """Give these keys the outcome ``failed``, if the run has considered the host's keys for rotation.

        A key that the rotation has skipped gets a row too, so that the job keeps its last expiry time.
        """
        if host not in self.rotation:
            return
        for key in keys:
            row = self.rotation[host].setdefault(key, RotatedKey(outcome="failed", expires=None, is_masked=False))
            row["outcome"] = "failed"

    def _record_audit(self, result: Mapping[str, Any]) -> None:
        """Record the lost keys of all hosts from a result of fleet_audit, if its findings fail the run."""
        audit = result.get("audit")
        if not result.get("reached") or not isinstance(audit, Mapping):
            return
        for finding in _list_rows(audit, "findings"):
            if finding.get("id") == _LOST_KEY_FINDING and not finding.get("accepted"):
                self._update_failed_keys(str(finding.get("host")), [str(finding.get("place"))])

    def _update_failed_keys(self, host: str, failed: Iterable[str], superseded: Iterable[str] = ()) -> None:
        keys = set(self.failed_keys.pop(host, ()))
        keys.difference_update(superseded)
        keys.update(failed)
        if keys:
            self.failed_keys[host] = sorted(keys)

    def take(self, action: str, result: Mapping[str, Any], options: Mapping[str, Any], check_mode: bool) -> bool:
        """Add the result of a finished task or loop to the playbook run's statistics.

        Return False, and count nothing, unless ``action`` is a module that archives keys or verifies the event log.
        """
        if action not in (ARCHIVE, DISKS, LOG):
            return False
        rows = result.get("results")
        items = rows if isinstance(rows, list) else []
        if any(isinstance(row, Mapping) and "ansible_loop_var" in row for row in items):
            for row in items:
                self.take(action, row, (row.get("invocation") or {}).get("module_args") or {}, check_mode)
        elif action == LOG:
            self._record_log(result)
        elif action == DISKS and items:
            self._count_disks(items, check_mode)
        elif items:
            self._count_archived(items, check_mode)
        elif result.get("failed") or result.get("unreachable"):
            wanted = options.get("disks" if action == DISKS else "keys")
            self._count("pending", len(wanted) if isinstance(wanted, list) else 0)
        return True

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
        members = {name: value for name, value in vars(self).items() if not name.startswith("_")}
        with os.fdopen(descriptor, "w", encoding="utf-8") as file:
            file.write(_PIN.sub("...", json.dumps({"format": FORMAT, **members, **more})))
        os.replace(draft, path)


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


def _list_failed_in_step(result: Mapping[str, Any]) -> list[str]:
    """Return the keys and disks that have failed or are lost according to a step."""
    outcomes = _get_mapping(result, "outcomes")
    keys = [str(key) for key in outcomes if _get_mapping(outcomes, key).get("outcome") == "failed"]
    keys += _list_names(_get_mapping(result, "services"), "errors")
    return keys + _list_failed_disks(result.get("disks"))


def _list_failed_keys(action: str, result: Mapping[str, Any]) -> list[str]:
    """Return the keys that a failed result of a module that generates or archives keys is known to be about."""
    refused = [row.get("key") for row in _list_rows(result) if row.get("refusal")]
    keys = [key for key in refused if isinstance(key, str)]
    if action == DISKS:
        keys += _list_failed_disks(result.get("results"))
    return [*keys, *_list_names(result, "failed_keys"), *_list_names(result, "lost_keys")]


def _list_failed_disks(rows: object) -> list[str]:
    outcomes = read_disk_outcomes(rows, check_mode=False)
    return [device for device, outcome in outcomes.items() if outcome == "failed"]


def _list_names(result: Mapping[str, Any], member: str) -> list[str]:
    """Return the texts in a list of a result, or the keys of a dictionary."""
    names = result.get(member)
    if not isinstance(names, (list, Mapping)):
        return []
    return [name for name in names if isinstance(name, str)]


def _classify(row: Mapping[str, Any], check_mode: bool) -> str:
    """Return the outcome for one key in the ``results`` of the module key_archive.

    It is ``archived`` (by this task), ``present`` (archived earlier), ``refused``, or ``pending`` (not archived yet).
    """
    state = row.get("state")
    changed = bool(row.get("changed"))
    if state == "archived" and not (changed and check_mode):
        return "archived" if changed else "present"
    return "refused" if state == "refused" else "pending"
