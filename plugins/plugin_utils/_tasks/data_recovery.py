# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of data_recovery. With the option ``keys``, the host does all the work and no vault is needed.

With a recovery request, the keys are recovered on the host. As in key_recovery.py, archive records, sealed keys and
approvals pass through the controller, and all of them are ciphertext or public. Of the data, only counts and reasons
for failures come back.

A directory that is already sealed is compared with the event log: its summary must be the one in the newest event of
this recovery request. An attacker who has the requester's key but no access to the vault therefore cannot replace the
summary unnoticed. If the log names the summary, the requester may have changed keys since then.
"""

from __future__ import annotations

from typing import TypeGuard, cast

from ...module_utils._base import messages
from ...module_utils._base.errors import DataError, FormatError, OptionError, StateError
from ...module_utils._base.formats import canonical, paths
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._pki.statements import event_statement
from ...module_utils._protocol import data_recovery as protocol
from ...module_utils._protocol.approvals import CLOSE, KeysRequest
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import approving_agents, disk_requests, other_owners, stored_requests, vault_contents
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault
from . import key_recovery

#: The number of events that are read at once doubles from the first to the second of these values.
_FIRST_BATCH_SIZE = 64
_MAX_BATCH_SIZE = 1024
_REPLY_FIELDS = {"unclosed": bool, "summary": str, "other_signer": str, "keys": list, "failed": int}
_Task = ControllerTask[protocol.Options, Vault | None]


def run(task: _Task) -> TaskResult:
    """Have the host decrypt its data, with the keys in the task's options or with those of a recovery request.

    Raises:
        OptionError: The combination of options is invalid.
    """
    request_id = task.params["request_id"]
    keys = task.params["keys"]
    if (request_id is None) == (keys is None):
        raise OptionError("keys: is required, unless request_id selects the keys of a recovery request")
    if request_id is None:
        reply = task.call(protocol.DECRYPT_WITH_KEYS, None)
        return _apply_on_failure(task, dict(reply.raw))

    if not _has_vault(task) or task.params["seal"] is None:
        raise OptionError("request_id: requires vault, and seal with the directory for the decrypted data")
    return _decrypt_with_recovery_request(task, request_id)


def _apply_on_failure(task: _Task, result: TaskResult) -> TaskResult:
    """Return the task's result, marked as failed if any data was not decrypted and ``on_failure`` is ``fail``."""
    if task.params["seal"] is not None:  # the host has applied the option before it sealed the directory
        return result
    rows: list[protocol.Row] = result["results"]
    failed = sum(row["failed"] for row in rows)
    if not failed or task.params["on_failure"] != "fail":
        return result

    items = sum(row["items"] for row in rows)
    reason = _describe_first_failure(rows)
    message = f"{failed} of {items} items were not decrypted; the first: {reason}. See results for all of them"
    return {**result, "failed": True, "error_class": DataError.__name__, "msg": message}


def _describe_first_failure(rows: list[protocol.Row]) -> str:
    """Return the location and error of the first message or file that was not decrypted. There must be one."""
    row = next(row for row in rows if row["failures"])
    source = row["src"]
    failure = row["failures"][0]
    if failure["detail"].startswith(source):
        return failure["detail"]
    location = f"{source}, {failure['item']}" if failure["item"] else source
    return f"{location}: {failure['detail']}"


def _has_vault(task: _Task) -> TypeGuard[ControllerTask[protocol.Options]]:
    return task.vault is not None


def _decrypt_with_recovery_request(task: ControllerTask[protocol.Options], request_id: str) -> TaskResult:
    """Have the host decrypt its data with the keys of a recovery request, log the event, and close the request.

    The host receives the archive records, encrypted keys and agents' approvals.
    """
    task, request_id = key_recovery.expand_request_id(task, request_id)
    with task.log.refusals_recorded("recover_data", []):
        key_ids = list(stored_requests.read_verified(task.vault, request_id).key_ids)
    task, unreadable_files = key_recovery.import_approvals(task, request_id)

    with (
        task.log.refusals_recorded("recover_data", key_ids),
        key_recovery.explain_missing_approvals(task, request_id, unreadable_files),
    ):
        contents = vault_contents.read(task.vault, request_id, key_ids, for_agent=None)
        if disk_requests.find_disk_keys(contents.revisions):
            remedy = offer("use the playbook recover for it", "correct")
            raise OptionError("request_id: this request has a disk key, which decrypts no mail or files", remedy)
        relayed_keys = key_recovery.remove_post_quantum_layers(task, contents.keys)
        with other_owners.suggest_on_failure(task.vault, request_id, contents.revisions):
            reply = task.call(protocol.DECRYPT, KeysRequest(keys=relayed_keys))
        outcome = _validate_reply(task, reply.relay)
        _compare_with_log(task.vault, request_id, outcome)

        event_keys = []
        if outcome["unclosed"]:
            event_keys = approving_agents.list_event_keys(outcome["keys"], contents)
        validated_rows = outcome["keys"] if event_keys else []
        approving_agents.report_former_quorum(task.vault, validated_rows, contents)

        recovered_ids = {key_id for key_id, _text in event_keys}
        for key_id in key_ids:
            if key_id not in recovered_ids:
                event_keys.append((key_id, "not recovered"))

    if outcome["unclosed"] and not task.check_mode:
        detail = f"{_format_event_detail(request_id, outcome['summary'])}, {outcome['failed']} failed"
        task.log.write("recover_data", "success", event_keys, detail)
        # The ephemeral key is removed last. After an earlier kill the request is pending, and the next run gets here.
        task.call(CLOSE, None)
        key_recovery.withdraw_letters(task, request_id)

    messages.report(*known_heads.list_doubts_of_recovery(task.vault))
    vault_contents.report_invalid_records(contents.revisions.values())
    messages.report(*unreadable_files)
    return reply.raw


def _compare_with_log(vault: Vault, request_id: str, outcome: protocol.DecryptReply) -> None:
    """Check the digest of the host's signed report of decrypted data (summary.json) against the event log.

    Report a problem if the recovery request is closed, but the log has no event for that summary.

    Raises:
        StateError: The newest event of this recovery request names another summary, or the log has no event for a
            summary that was signed with another key than the requester's.
    """
    if not outcome["summary"]:  # check mode, before anything is sealed
        return

    logged_digest = _find_summary_in_log(vault, request_id)
    if logged_digest is None:
        if outcome["other_signer"]:
            raise StateError(
                f"the summary is signed by another requester's key ({outcome['other_signer'][:16]}...), and the event "
                "log does not record it; specify that key and its certificate, or create a new request"
            )
        if not outcome["unclosed"]:
            cause = f"the event log has no event for summary {outcome['summary']}"
            messages.report(Message("summary-not-in-log", cause, place=request_id))
        return

    if logged_digest != outcome["summary"]:
        raise StateError(
            f"the directory's summary does not match the event log: it was sealed as {logged_digest}, but "
            f"summary.json is {outcome['summary']}, so it has been replaced. To decrypt again, create a new request"
        )


def _find_summary_in_log(vault: Vault, request_id: str) -> str | None:
    """Return the logged digest of the signed report (summary.json) of a request's latest data recovery, or None.

    The log is searched backwards, and only as far as the event that created the request.
    """
    newest_number = event_log.read_head(vault).number
    batch_size = _FIRST_BATCH_SIZE
    recovery_prefix = _format_event_detail(request_id, "")
    request_prefix = f"request {request_id}:"
    while newest_number > 0:
        numbers = range(newest_number, max(0, newest_number - batch_size), -1)
        names = [paths.event(number) for number in numbers]
        objects = vault.read(names)
        for event in event_statement.parse_all(objects.get(name) for name in names):
            if event.outcome != "success":
                continue
            if event.action == "recover_data" and event.detail.startswith(recovery_prefix):
                digest, _comma, _failed_count = event.detail.removeprefix(recovery_prefix).partition(",")
                return digest
            if event.action == "request" and event.detail.startswith(request_prefix):
                return None

        newest_number -= batch_size
        batch_size = min(2 * batch_size, _MAX_BATCH_SIZE)
    return None


def _format_event_detail(request_id: str, summary_digest: str) -> str:
    """Return the start of the event log text that records a decryption of data with recovered keys.

    It has the ID of the key recovery request and the digest of the signed report of the decrypted data.
    ``_find_summary_in_log`` parses it.
    """
    return f"request {request_id}: summary {summary_digest}"


def _validate_reply(task: _Task, outcome: object) -> protocol.DecryptReply:
    """Validate and return the host's reply about a data recovery, because it is written to the shared event log.

    Raises:
        FormatError: The reply is malformed.
    """
    if isinstance(outcome, dict):
        outcome = {"other_signer": "", **outcome}  # the host sends this member only for an already sealed directory
    canonical.check_fields(outcome, _REPLY_FIELDS, "the host's reply")

    checked = cast(protocol.DecryptReply, outcome)
    if checked["other_signer"]:
        check_digest(checked["other_signer"])
    if checked["failed"] < 0:
        raise FormatError("the host's reply: the number of failed items is negative")
    if not task.check_mode:
        check_digest(checked["summary"])
    return checked
