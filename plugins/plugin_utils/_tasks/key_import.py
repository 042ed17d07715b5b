# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of key_import (the host side is module_utils/_tasks/key_import.py).

1. The host divides the listed files into groups that need no evidence from each other. A file that does not open
   may show that any other key signs, so it stops the import unless it is accepted.
2. For one batch of groups at a time, the host reports the keys with their owners, and archiving.py archives them.
3. The report is written. The task fails if a file or key has the state ``failed`` or ``alarm``.

A killed run can simply be repeated: the keys that it has archived have receipts, and are not sealed again.
"""

from __future__ import annotations

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from typing import cast

from ...module_utils._base import messages
from ...module_utils._base.errors import EvidenceNotReadable, RecoveryGroupError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy, offer
from ...module_utils._custody.sealing.post_quantum_layer import KemRecipient
from ...module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ...module_utils._lifecycle.archiving import keys_to_archive
from ...module_utils._protocol import key_archive as archive_protocol
from ...module_utils._protocol import key_import as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.host_connection import HostConnection
from .._ansible.host_reply import HostFailed, HostReply, hold_messages
from .._ansible.managed_host import Placement
from .._custody.archive import import_report
from .._custody.archive.import_report import ReportRow
from .._custody.archive.sealer import Sealer
from .._lifecycle.operations import archiving

#: The number of files in one batch.
BATCH = archiving.CHUNK


class _ListedItem(archive_protocol.KeyItem):
    """An item of key_archive's ``keys``, with the line of its file in the list."""

    line: int


class _FileSealer(Sealer):
    """Runs the steps of archiving for keys in PKCS#12 files, which the host finds by their lines in the list.

    ``state`` is the digest with which the host detects changed files, and ``groups`` has the files that share a key.
    """

    def __init__(self, connection: HostConnection, state: str, groups: list[protocol.FileGroup]) -> None:
        super().__init__(connection)
        self._state = state
        self._groups = groups

    def seal(
        self, request: archive_protocol.SealRequest, items: Sequence[archive_protocol.KeyItem]
    ) -> archive_protocol.SealReply:
        relay: protocol.SealRequest = {**request, **self._select_files(items)}
        return self._connection.call(protocol.SEAL, relay).relay

    def prove(
        self, request: archive_protocol.ProveRequest, items: Sequence[archive_protocol.KeyItem]
    ) -> archive_protocol.ProveReply:
        relay: protocol.ProveRequest = {**request, **self._select_files(items)}
        return self._connection.call(protocol.PROVE, relay).relay

    def _send_receipts(self, request: archive_protocol.ReceiptRequest) -> None:
        self._connection.call(archive_protocol.RECEIPT, request)

    def _select_files(self, items: Sequence[archive_protocol.KeyItem]) -> protocol.FileSelection:
        """Return the files that the host must read to load these keys."""
        lines = {item["line"] for item in cast("Sequence[_ListedItem]", items)}
        needed_groups = [group for group in self._groups if lines.intersection(group["lines"])]
        return protocol.FileSelection(state=self._state, groups=needed_groups, lines=sorted(lines))


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Archive the keys in a directory of PKCS#12 files, write the CSV report, and return the task's result."""
    recovery_groups, recipients, missing_layers = archiving.read_groups(task.params)
    messages.report(*missing_layers)
    with import_report.open_report(task.params["report"], task.check_mode) as report:
        task.show(f"{task.host}: reading the files in {task.params['path']}")
        with task.log.refusals_recorded("archive", []):
            plan = task.call(protocol.PLAN, None)  # 1
            _refuse_unopened_files(plan.relay["unopened"], task.params)
        report.accept_lines(row["line"] for row in plan.relay["unopened"])
        total = _count_files(plan.relay["groups"])
        done = 0
        for groups in _split_into_batches(plan.relay["groups"]):  # 2
            rows = _import_batch(task, plan.relay["state"], groups, recovery_groups, recipients)
            report.add(rows)
            task.vault.release_memory()
            done += _count_files(groups)
            task.show(f"{task.host}: {done} of {total} files")

        report.add(ReportRow(file=name, line=None, error=None) for name in plan.relay["unlisted"])
        result = report.finish(total)  # 3

    report.report_unarchived(task.params["path"])
    failure = report.find_failure()
    return {**result, **failure.build_result()} if failure else result


def _refuse_unopened_files(rows: Sequence[protocol.FileRow], params: protocol.Options) -> None:
    """Raise one error for all listed files that do not open and are not accepted."""
    correct = offer("Correct the row or the file, and run this again", "correct")
    refusals = []
    for row in rows:
        # The host withholds a name that may be a password.
        place = posixpath.join(params["path"], row["file"]) if row["file"] else f"{params['list']}:{row['line']}"
        reason = row["error"]["message"] if row["error"] else ""
        message = Message(
            "import-file-does-not-open",
            escape_controls(f"{place} (line {row['line']} of the list): {reason}"),
            correct,
            place=place,
        )
        if not messages.is_accepted(message):
            refusals.append(f"{message.format()}\n{messages.explain_acceptance(message)}")
    if refusals:
        cause = f"nothing was archived: {len(refusals)} listed file(s) do not open, and may show that another key signs"
        raise EvidenceNotReadable(f"{cause}.\n" + "\n".join(refusals), Remedy(steps=correct.steps))


def _count_files(groups: list[protocol.FileGroup]) -> int:
    """Return the total number of PKCS#12 files in these groups of files."""
    return sum(len(group["lines"]) for group in groups)


def _split_into_batches(groups: list[protocol.FileGroup]) -> Iterator[list[protocol.FileGroup]]:
    """Yield batches of whole groups of PKCS#12 files, with at most ``BATCH`` files unless a single group has more."""
    batch: list[protocol.FileGroup] = []
    size = 0
    for group in groups:
        if batch and size + len(group["lines"]) > BATCH:
            yield batch
            batch = []
            size = 0
        batch.append(group)
        size += len(group["lines"])
    yield batch


def _import_batch(
    task: ControllerTask[protocol.Options],
    state: str,
    groups: list[protocol.FileGroup],
    recovery_groups: tuple[RecoveryGroup, ...],
    recipients: Mapping[str, KemRecipient],
) -> list[ReportRow]:
    """Archive the keys in one batch of PKCS#12 files, and return the rows for the CSV report.

    Args:
        state: The files' digest at the start, with which the host detects changes during the import.
        groups: The files, grouped so that those with the same key are together.
    """
    # Archiving reports the messages, and summarizes them in its events.
    facts = hold_messages(lambda: task.call(protocol.FACTS, protocol.BatchRequest(state=state, groups=groups)))
    rows: list[protocol.FactsRow] = [_reject_agent_key(row, recovery_groups, recipients) for row in facts.results]
    report_rows = [_build_report_row(row) for row in rows]
    keys = [row for row in rows if "key_id" in row and not row["error"]]
    if not keys:
        messages.report(*facts.messages)
        return report_rows

    host = task.describe_host()
    settings = archive_protocol.ArchiveSettings(
        recovery_groups=task.params["recovery_groups"],
        minimum_threshold=task.params["minimum_threshold"],
        key_owner="",
        on_refusal="skip",
        vouched_certificates=task.params["vouched_certificates"],
    )
    items = [_build_key_item(key) for key in keys]
    sealer = _FileSealer(host.connection, state, groups)
    owners = {str(key["key_id"]): key["owner"] for key in keys}
    key_facts: list[archive_protocol.FactsRow] = list(keys)
    job = archiving.Archiving(host, items, settings, Placement(), sealer, owners)
    archived = archiving.archive(job, HostReply(facts.changed, key_facts, facts.relay, facts.raw, facts.messages))
    if archived.failure:
        raise HostFailed(archived.build_result())

    outcomes = iter(archived.rows)
    for report_row in report_rows:
        if "key_id" in report_row and not report_row["error"]:
            outcome = next(outcomes)
            report_row["refusal"] = outcome["refusal"]
            report_row["alarm"] = outcome["alarm"]
            report_row["changed"] = outcome["changed"]
    return report_rows


def _build_key_item(row: protocol.KeyRow) -> _ListedItem:
    """Return the item of key_archive's option ``keys`` for an imported key."""
    return {**keys_to_archive.build_default_item(row["key"]), "line": row["line"]}


def _build_report_row(row: protocol.FactsRow) -> ReportRow:
    """Convert the host's description of a PKCS#12 file, or of a key in it, to a row of the CSV import report."""
    report_row = ReportRow(file=row["file"], line=row["line"], error=row["error"])
    if "key_id" in row:
        report_row["key_id"] = row["key_id"]
        report_row["owner"] = row["owner"]
        report_row["algorithm"] = row["algorithm"]
        report_row["subject"] = row["subject"]
        report_row["not_after"] = row["not_after"]
        report_row["may_decrypt"] = row["may_decrypt"]
    return report_row


def _reject_agent_key(
    row: protocol.FactsRow, recovery_groups: tuple[RecoveryGroup, ...], recipients: Mapping[str, KemRecipient]
) -> protocol.FactsRow:
    """Return the host's description of a key to import, with an error added if it is a recovery agent's own key.

    Such a key would fail the whole batch.
    """
    if "key_id" not in row:
        return row
    try:
        archiving.refuse_agent_keys([row], recovery_groups, recipients)
    except RecoveryGroupError as error:
        message = "it is a recovery agent's own key, which is never archived to their group; remove file and row"
        excluded = row.copy()
        excluded["error"] = {"class": type(error).__name__, "message": message}
        return excluded
    return row
