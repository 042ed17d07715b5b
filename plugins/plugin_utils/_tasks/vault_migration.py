# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Migrate a vault in five steps:

1. Compare the vaults before anything is written. The destination must hold only objects of the source.
2. Copy what the destination lacks: sealed keys and shares before records, and events last.
3. Verify the contents of all objects in both vaults again, and copy what was added to the source meanwhile.
4. Close the source with an event that names the destination. The event claims the next number in the source's log, so
   it follows everything that was done there before, and any later use of the source is visible as such.
5. Copy what was added until then, including that event, and verify the destination's log against the source's head.

Both logs then end with the same event, so the log continues in the destination without a break, and the vault can
later be migrated back. An interrupted migration can be run again: it compares both vaults and continues.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import asdict

from ...module_utils._base import messages
from ...module_utils._base.errors import EventLogError, OptionError, VaultStillUsed
from ...module_utils._base.formats import paths
from ...module_utils._base.formats.names import join_first
from ...module_utils._base.messages import Message
from ...module_utils._pki.statements import event_statement
from ...module_utils._pki.statements.codec import Head
from ...module_utils._pki.statements.event_statement import Event
from ...module_utils._protocol import vault_migration as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._state.log import event_check, event_log, known_heads, moved_vault
from .._state.migration.vault_copy import Copier, ObjectCounts
from .._state.vault.contract import Vault
from .._state.vault.named import NamedVault

#: Seconds between two progress messages.
_PROGRESS_INTERVAL = 10.0

#: The numbers of objects found or copied, by top-level prefix.
_Counts = Mapping[str, ObjectCounts]


def run(task: ControllerTask[protocol.Options, NamedVault]) -> TaskResult:
    """Copy the source vault to the destination, verify the copy, and record the migration in both event logs.

    Args:
        task: The module's task, with the open vaults ``source`` and ``destination`` (each a ``NamedVault``).

    Raises:
        OptionError: The source and the destination are the same vault.
        VaultsDiffer: The destination has a name or content that the source does not have. Nothing was overwritten.
        VaultStillUsed: The source was written to after the migration was logged in it.
        EventLogError: The destination's log has different problems from the source's.
    """
    source = task.vaults["source"]
    destination = task.vaults["destination"]
    if source.address == destination.address:
        raise OptionError("destination: it is the same vault as the source; give another one")
    passes = _PassRunner(source, destination, task.show)

    counts = passes.run_pass("comparing", Copier.compare)  # 1
    missing = _count_copied(counts)
    messages.report(*known_heads.list_doubts(source))
    if task.check_mode:
        return _predict_result(source, destination, counts, missing)

    copied: Counter[str] = Counter()
    if missing:
        counts = passes.run_pass("copying", Copier.copy)  # 2
        copied += _count_copied(counts)
        counts = passes.run_pass("verifying", Copier.verify)  # 3
        copied += _count_copied(counts)

    head = _find_migration_head(source, destination)
    if head is None:
        # The controller knows heads by the vault's address, so a new address would otherwise hide a rollback.
        for lost_head in known_heads.find_missing_heads(source):
            known_heads.remember(destination, lost_head)
        head = _record_migration(task, counts)  # 4

    final_counts = passes.run_pass("completing", Copier.complete)  # 5
    copied += _count_copied(final_counts)
    _check_source_unused(source, head)
    _check_log(source, destination, head)
    _report_invalid_names(source)

    # The last pass examines only new objects, so the numbers of destroyed objects come from the pass before it.
    totals = {}
    for prefix, count in final_counts.items():
        totals[prefix] = ObjectCounts(objects=count.objects, destroyed=counts[prefix].destroyed)
    return _build_result(totals, copied, head, changed=bool(copied))


def _predict_result(source: NamedVault, destination: NamedVault, counts: _Counts, missing: Counter[str]) -> TaskResult:
    """Return the check mode result of copying one vault to another.

    It reports a change if the destination lacks objects, or the source's event log does not yet end with this
    migration. ``counts`` has the numbers of objects by path prefix, and ``missing`` the numbers still to be copied.
    """
    closing_head = _find_migration_head(source, destination)
    if closing_head is None:
        return _build_result(counts, missing, event_log.read_head(source), changed=True)
    return _build_result(counts, missing, closing_head, changed=bool(missing))


class _PassRunner:
    """Run passes over all prefixes of both vaults, and show their progress at intervals."""

    def __init__(self, source: Vault, destination: Vault, show: Callable[[str], None]) -> None:
        """Prepare to compare and copy objects between two vaults. ``show`` displays a progress message."""
        self._copier = Copier(source, destination, self._report_progress)
        self._show = show
        self._activity = ""
        self._last_report_time = time.monotonic()

    def run_pass(self, activity: str, operation: Callable[[Copier, str], ObjectCounts]) -> dict[str, ObjectCounts]:
        """Call ``operation`` (compare, copy or verify) for each top-level path prefix of the two vaults.

        Return, by prefix, the numbers of all, missing and destroyed objects.

        Args:
            activity: The name of the pass in progress messages.
        """
        self._activity = activity
        counts = {}
        for prefix in paths.PREFIXES:
            counts[prefix] = operation(self._copier, prefix)
        return counts

    def _report_progress(self, prefix: str, object_count: int) -> None:
        """Show how many objects under a vault prefix have been processed, unless the previous message is recent."""
        if time.monotonic() > self._last_report_time + _PROGRESS_INTERVAL:
            self._last_report_time = time.monotonic()
            self._show(f"vault_migration: {self._activity}, {object_count} objects of {prefix}/ so far")


def _count_copied(counts: _Counts) -> Counter[str]:
    """Return, by vault path prefix, how many objects a migration found missing in the destination; omit zeros."""
    return Counter({prefix: count.missing for prefix, count in counts.items() if count.missing})


def _find_migration_head(source: NamedVault, destination: NamedVault) -> Head | None:
    """Return the number and digest of the source vault's last log event, if it records this migration; else None."""
    head = event_log.read_head(source)
    event = _find_event(source, head.number)
    if event is None or event.action != moved_vault.ACTION:
        return None
    if not event.detail.startswith(f"to {destination.address}: "):
        return None
    return head


def _record_migration(task: ControllerTask[protocol.Options, NamedVault], counts: _Counts) -> Head:
    """Append an event that records the migration to the source vault's log, and return its number and digest.

    ``counts`` has the numbers of objects by path prefix, whose total the event states.
    """
    source = task.vaults["source"]
    destination = task.vaults["destination"]
    object_count = sum(count.objects for count in counts.values())
    return event_log.append(
        source,
        action=moved_vault.ACTION,
        outcome="success",
        actor=task.actor,
        host=task.host,
        detail=moved_vault.format_migration_detail(destination.address, source.address, object_count),
        signing_key=task.log_signing_key,
    )


def _check_source_unused(source: NamedVault, closing_head: Head) -> None:
    """Raise VaultStillUsed if the source vault's log continues after the migration event, ``closing_head``."""
    last_number = event_log.read_head(source).number
    if last_number == closing_head.number:
        return

    event = _find_event(source, last_number)
    origin = ""
    if event:
        origin = f" ({event.action} by {event.actor} for {event.host})"
    raise VaultStillUsed(
        f"source: event {last_number}{origin} was written after event {closing_head.number}, which records the "
        "migration to another vault. Stop all plays, timers and agents that use the source, then run again"
    )


def _find_event(vault: Vault, number: int) -> Event | None:
    """Return the event with this sequence number from the vault's log, or None if it is missing or cannot be parsed."""
    contents = vault.read([paths.event(number)])
    events = event_statement.parse_all(contents.values())
    return next(events, None)


def _check_log(source: Vault, destination: Vault, head: Head) -> None:
    """Verify the destination's event log, and report the problems that were copied from the source.

    Verification starts at the event whose number and digest are in ``head``.

    Raises:
        EventLogError: The destination's log has problems, and they differ from those of the source's log.
    """
    problems = _list_log_problems(destination, head)
    if problems and problems != _list_log_problems(source, head):
        raise EventLogError(f"destination: the log does not verify: {problems[0].text}; see lifecycle_log_info")
    causes = [f"the source's log has a problem, which was copied with it: {found.text}" for found in problems[:10]]
    if len(problems) > 10:
        causes.append(f"the source's log has {len(problems) - 10} more problems")
    messages.report(*(Message("log-problem-migrated", cause) for cause in causes))


def _list_log_problems(vault: Vault, head: Head) -> list[event_check.Problem]:
    """Verify a vault's event log from the event ``head`` (a number and digest) on, and return the problems found.

    Entries with invalid names are not reported, because a migration does not copy them.
    """
    problems = event_log.verify(vault, [head], since=head.number).problems
    return [problem for problem in problems if problem.kind != "stranger"]


def _report_invalid_names(source: Vault) -> None:
    """Report the entries of the source whose names are not valid object paths."""
    names = []
    for prefix in paths.PREFIXES:
        names += source.list_invalid_names(f"{prefix}/", 10)
    if not names:
        return

    examples = join_first([repr(name[:100]) for name in names], 10)
    cause = f"the source contains entries that are not vault objects; they were not copied: {examples}"
    messages.report(Message("foreign-entries-not-migrated", cause))


def _build_result(counts: _Counts, copied: Counter[str], head: Head, changed: bool) -> TaskResult:
    """Build the module's result: the numbers of all, copied and destroyed objects for each vault prefix.

    ``head`` is the number and digest of the last log event.
    """
    rows: list[protocol.Row] = []
    for prefix, count in counts.items():
        rows.append(
            {"prefix": f"{prefix}/", "objects": count.objects, "copied": copied[prefix], "destroyed": count.destroyed}
        )
    return {"changed": changed, "results": rows, "head": asdict(head)}
