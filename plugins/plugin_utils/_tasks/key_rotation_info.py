# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_rotation_info: report which keys are due for rotation, and why.

Read: the host describes its keys with their successors, predecessors and certificates; the vault supplies the age of
each key, and an ACME server the time to renew a certificate. Decide: see rotation_decisions.py. Nothing is written.
"""

from __future__ import annotations

import datetime
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import SIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_removal import Removal
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_rotation_info as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    INSPECT,
    InspectionReply,
    InspectionRow,
    PredecessorRow,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import location_notes, lost_keys, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys import rotation_decisions, rotation_rows
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys.rotation_decisions import (
    KeyHistory,
    RotationCriteria,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import bans, host_states
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import removal_check
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.open import EmptyVault, explain_missing

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.renewal_information import (
        AdvisedRow,
    )
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy

#: The option ``before`` may come from another clock. If it is at most this far in the future, the task waits for it.
_MAX_CLOCK_SKEW = datetime.timedelta(seconds=5)


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Report which keys are due for rotation, which old keys are due for removal, and which keys are lost."""
    criteria = _read_criteria(task)
    host_states.require_in_service(task.vault, task.host)
    reply = task.call(INSPECT, None)
    rows = rotation_rows.check_inspection_rows(task.params["keys"], task.policy, reply)
    # The vault may be missing only if all keys are unarchived and from other programs. Otherwise its path is mistyped.
    if isinstance(task.vault, EmptyVault) and not all(row["foreign"] and not row["archived"] for row in rows):
        raise explain_missing(task.vault.address.partition(" ")[2])

    history = _read_history(task, rows)
    advised_rows, acme_warnings = _ask_acme_servers(task, rows, criteria)
    to_revoke = {row["key"] for row in rows if "verdict" in row and row["verdict"].needs_revocation}
    results = []
    for advised, item in zip(advised_rows, task.params["keys"]):
        needs_revocation = advised["key"] in to_revoke
        results.append(rotation_decisions.plan(advised, item, criteria, history, needs_revocation=needs_revocation))
    results = _block_shared_keys(task, results, history)

    warnings = list(reply.warnings)
    for row in rows:
        warnings.extend(rotation_decisions.list_warnings(row, history))
    warnings += _keep_unrecoverable(task, rows, results)
    warnings += acme_warnings

    result = {**reply.raw, "changed": False, "results": results}
    result["lost"] = _describe_lost(task, reply, results)
    result["key_ids"] = _find_known_key_ids(task, reply, rows, sorted(criteria.key_ids))
    if warnings:
        result["warnings"] = warnings
    return result


def _ask_acme_servers(
    task: ControllerTask[protocol.Options], rows: Sequence[InspectionRow], criteria: RotationCriteria
) -> tuple[Sequence[AdvisedRow], list[str]]:
    """Return copies of the host's key reports with any ACME renewal information (RFC 9773), and warnings.

    The warnings are about failed queries.
    """
    if not any(item["acme"] for item in task.params["keys"]):
        return [{**row} for row in rows], []
    # Not at the top: loading the ACME code costs about 90 ms per run, and it needs an optional library.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme import renewal_information

    return renewal_information.add_renewal_times(rows, task.params["keys"], criteria.now)


def _block_shared_keys(
    task: ControllerTask[protocol.Options], results: list[protocol.Row], history: KeyHistory
) -> list[protocol.Row]:
    """Return the per-key results, with rotation canceled for each encryption key that other hosts also use.

    Such a key gets the state ``shared``. It is still rotated if ``history`` lists it as compromised, or if its option
    ``split_shared`` allows this host to get a key of its own.
    """
    indexes = []
    for index, (row, item) in enumerate(zip(results, task.params["keys"])):
        if rotation_decisions.may_split_shared_key(row, item) and row["key_id"] not in history.banned:
            indexes.append(index)
    if task.vault is None or not indexes:
        return results

    other_hosts = set(task.hosts) - {task.host}
    expected = location_notes.find_expected_by_host(task.vault, other_hosts)
    keys_by_host = {host: keys for host, keys in expected.items() if host in other_hosts}
    updated = list(results)
    for index in indexes:
        updated[index] = rotation_decisions.block_if_shared(results[index], keys_by_host)
    return updated


def _keep_unrecoverable(
    task: ControllerTask[protocol.Options], rows: Sequence[InspectionRow], results: list[protocol.Row]
) -> list[str]:
    """Cancel the planned removal of old keys that could not be recovered afterwards, and return a warning for each.

    This clears ``retire`` in ``results`` for the replaced keys that the module private_key would refuse to remove.
    """
    due = {}
    removals = []
    for item, row, result in zip(task.params["keys"], rows, results):
        for old, planned in zip(row["old"], result["old"]):
            if not planned["retire"]:
                continue
            due[old["key"]] = planned
            removals.append(
                Removal(
                    key=old["key"],
                    key_id=old["key_id"],
                    reason="it is an old key whose retention period has passed",
                    sealed_key=old["archived"],
                    is_signing_key=row["usage"] in SIGNING,
                    is_waived=item["destroy_unarchived"],
                )
            )

    refusals = removal_check.find_refusals(task.vault, task.params["recovery_groups"], removals)
    for key in refusals:
        due[key]["retire"] = False
    return [str(refusal) for refusal in refusals.values()]


def _find_known_key_ids(
    task: ControllerTask[protocol.Options],
    reply: HostReply[InspectionReply, InspectionRow],
    rows: Sequence[InspectionRow],
    key_ids: list[str],
) -> dict[str, bool]:
    """Return, for each of ``key_ids``, whether the host's report or the central key archive mentions that key.

    A key that a rotation has already replaced counts too, so that the command to rotate it can be repeated.
    """
    known_ids = set()
    for row in rows:
        for key in _list_keys(row):
            known_ids.add(key["key_id"])
    replaced_ids = reply.relay.get("replaced") if isinstance(reply.relay, dict) else None
    if isinstance(replaced_ids, list):
        known_ids.update(str(key_id) for key_id in replaced_ids)

    unknown_ids = [key_id for key_id in key_ids if key_id not in known_ids]
    if unknown_ids and task.vault is not None:
        key_ids_by_path = {}
        for key_id in unknown_ids:
            key_ids_by_path[paths.record(key_id, 1)] = key_id
            key_ids_by_path[paths.signing_key(key_id)] = key_id
        for path in task.vault.read(key_ids_by_path):
            known_ids.add(key_ids_by_path[path])
    return {key_id: key_id in known_ids for key_id in key_ids}


def _list_keys(row: InspectionRow) -> list[InspectionRow | PredecessorRow]:
    """Return the host's report on a key, followed by its reports on the old keys that this key has replaced."""
    return [row, *row["old"]]


def _describe_lost(
    task: ControllerTask[protocol.Options],
    reply: HostReply[InspectionReply, InspectionRow],
    results: Iterable[protocol.Row],
) -> str | None:
    """Return advice about archived keys that are missing from the host, or None. Such keys are not rotated."""
    missing = [row["key"] for row in results if row["state"] == "missing"]
    receipted = lost_keys.read_expected_by_receipts(reply)
    lost = {key: key_id for key, key_id in receipted.items() if key in missing}
    if missing and task.vault is not None:
        expected = lost_keys.find_expected_keys(task.vault, task.host, missing, task.expected)
        lost.update(expected.in_task)
    if not lost:
        return None
    return lost_keys.format_message(task.vault, task.host, task.inventory, lost)


def _read_history(task: ControllerTask[protocol.Options], rows: Iterable[InspectionRow]) -> KeyHistory:
    """Read from the central key archive how old each of a host's keys is, and which are archived or compromised.

    The age comes from this host's archive record, or from the key's entry in the list of signing keys. Other hosts'
    records are ignored, because many hosts can write to the archive. A key never counts as older than its file, or it
    would be due for rotation forever.
    """
    keys = {}
    for row in rows:
        for key in _list_keys(row):
            if key["key_id"]:
                keys[key["key_id"]] = key
    if task.vault is None or not keys:
        return KeyHistory()

    revisions = records.read_revisions(task.vault, keys)
    register_entries = task.vault.read(paths.signing_key(key_id) for key_id in keys)
    generation_times = {}
    for key_id, key in keys.items():
        recorded_times = _find_archived_times(revisions[key_id], task.host, key["archived"])
        recorded_times += _read_registered_time(register_entries.get(paths.signing_key(key_id)))
        if recorded_times:
            # check_inspection_rows has verified that each key with an ID has a modification time.
            modified = times.parse(cast(str, key["modified"]))
            generation_times[key_id] = max(min(recorded_times), modified)

    archived = frozenset(key_id for key_id, series in revisions.items() if series)
    return KeyHistory(generation_times, archived, bans.find(task.vault, keys))


def _find_archived_times(
    revisions: Iterable[records.RevisionOrProblem], host: str, sealed_key: str | None
) -> list[datetime.datetime]:
    """Return the creation times of this host's archive records for one encrypted copy of a key.

    ``sealed_key`` is the digest of that copy, from the host's archive receipt.
    """
    creation_times = []
    for revision in revisions:
        if isinstance(revision, Record) and revision.host == host and revision.sealed_key == sealed_key:
            creation_times.append(times.parse(revision.created))
    return creation_times


def _read_registered_time(entry: bytes | None) -> list[datetime.datetime]:
    """Return a one-item list with the creation time in a key's JSON entry in the central list of signing keys.

    The list is empty if the entry is missing or invalid.
    """
    if not entry:
        return []
    try:
        value = canonical.loads(entry)
        if not isinstance(value, Mapping):
            return []
        return [times.parse(str(value.get("created")))]
    except FormatError:
        return []


def _read_criteria(task: ControllerTask[protocol.Options]) -> RotationCriteria:
    """Validate and return the options that determine when keys are rotated and removed.

    Raises:
        OptionError, PolicyError: An option or the policy is invalid.
    """
    params = task.params
    before = _read_before(params["before"]) if params["before"] else None
    now = times.now()
    for option, period in (("ahead", params["ahead"]), ("keep", params["keep"])):
        if period and not times.is_period(period):
            raise OptionError(f"{option}: specify a number followed by {times.UNITS}, for example 30d or 2y")
    key_ids = frozenset(check_id(key_id, "key_ids") for key_id in params["key_ids"])

    return RotationCriteria(
        key_ids=key_ids,
        before=before,
        ahead=times.add_period(now, params["ahead"]) - now,
        now=now,
        keep=params["keep"] or "",
        policy=_read_policy(task),
    )


def _read_before(text: str) -> datetime.datetime:
    """Parse the option ``before``, the time before which keys count as too old; wait if it is a few seconds ahead.

    A later time is refused, because new keys would be due again on every run until then.
    """
    try:
        before = times.parse(text)
    except FormatError as error:
        raise OptionError(f"before: {error}") from error

    remaining = before - times.now()
    if remaining > _MAX_CLOCK_SKEW:
        raise OptionError(
            f"before: {text} is in the future (it is now {times.format_time(times.now())}), so keys would be rotated "
            "again on every run until then; specify a time in the past"
        )
    time.sleep(max(remaining.total_seconds(), 0))
    return before


def _read_policy(task: ControllerTask[protocol.Options]) -> Policy | None:
    """Load the task's policy, or return None if it has none."""
    if task.policy is None:
        return None
    # Not at the top: loading the policy code costs about 50 ms per run.
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading

    return policy_loading.load_policy(task.policy)
