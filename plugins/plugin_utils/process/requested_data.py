# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypting data straight from a recovery request: the controller's half, as for keys that are put back.

The keys are opened on the host. What passes here is what passes in key_recovery.py: records, sealed keys and approvals,
all of it ciphertext or public; nothing of the data comes back but counts and reasons.

A folder that is sealed already is compared with the event log: its summary is the one of the newest event of this
request, so nobody writes another one unseen who has the requester's key, and not the vault. Where the log names it, the
requester may have another key since.
"""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, StateError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import event_statement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import (
    approving_agents,
    key_recovery,
    layered_approvals,
    stored_requests,
    task_events,
    vault_contents,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault

#: Events that are read at once.
_FIRST_LOOK, _LONGEST_LOOK = 64, 1024
_OUTCOME = {"unclosed": bool, "summary": str, "other_signer": str, "keys": list, "failed": int}


def decrypt(task: ControllerTask, request_id: str) -> dict:
    """Carry what the request's keys take, write the event, and end the request; returns the host's result."""
    request_id = check_id(request_id, "request_id")
    with task_events.refusals_recorded(task, "recover_data", []):
        key_ids = list(stored_requests.read_verified(task.vault, request_id).key_ids)
    task, unread = key_recovery.take_approval_files(task, request_id)
    with task_events.refusals_recorded(task, "recover_data", key_ids), key_recovery.naming_damaged(unread):
        known = vault_contents.read(task, request_id, key_ids, for_agent=None)
        reply = task.call("decrypt", {"keys": layered_approvals.take_off(task, known.keys)})
        outcome = _check(task, reply.relay)
        warnings = _compare_with_log(task.vault, request_id, outcome)
        used = approving_agents.list_event_keys(outcome["keys"], known) if outcome["unclosed"] else []
        used += [(key_id, "not recovered") for key_id in key_ids if key_id not in dict(used)]
    if outcome["unclosed"] and not task.check_mode:
        detail = f"{_write_detail(request_id, outcome['summary'])}, {outcome['failed']} failed"
        task_events.write(task, "recover_data", "success", used, detail)
        # The one-time key goes last: a kill before this leaves the request open, and the next run comes here again.
        task.call("close")
    return vault_contents.add_warnings(
        reply.raw, [*warnings, *known.problems, *unread, *known_heads.list_warnings(task.vault)]
    )


def _compare_with_log(vault: Vault, request_id: str, outcome: dict) -> list[str]:
    """Warnings, when the log has no event of a summary that was sealed by an earlier run.

    Raises:
        StateError: the newest event of this request names another summary, or there is none of a summary that another
            key than the requester's has signed.
    """
    if not outcome["summary"]:  # check mode, before anything is sealed
        return []
    logged = _find_summary_in_log(vault, request_id)
    if logged is None and outcome["other_signer"]:
        raise StateError(
            f"the summary is signed by another requester's key ({outcome['other_signer'][:16]}...), and the event "
            "log does not name it: give that key and its certificate, or make a new request"
        )
    if logged is None:
        return [] if outcome["unclosed"] else [f"the event log has no event of summary {outcome['summary']}"]
    if logged != outcome["summary"]:
        raise StateError(
            f"the folder's summary is not the one of the event log: it was sealed as {logged}, and summary.json is "
            f"{outcome['summary']}; another one was written since. To decrypt anew, make a new request"
        )
    return []


def _find_summary_in_log(vault: Vault, request_id: str) -> str | None:
    """The digest in the newest event of this request, looked for from the log's end to the event of asking."""
    high, size = event_log.read_head(vault).number, _FIRST_LOOK
    sealed, asked = _write_detail(request_id, ""), f"request {request_id}:"
    while high > 0:
        names = [paths.event(number) for number in range(high, max(0, high - size), -1)]
        objects = vault.read(names)
        for event in event_statement.parse_all(map(objects.get, names)):
            what = (event.action, event.outcome)
            if what == ("recover_data", "success") and event.detail.startswith(sealed):
                return event.detail[len(sealed) :].partition(",")[0]
            if what == ("request", "success") and event.detail.startswith(asked):
                return None
        high, size = high - size, min(2 * size, _LONGEST_LOOK)
    return None


def _write_detail(request_id: str, summary: str) -> str:
    return f"request {request_id}: summary {summary}"


def _check(task: ControllerTask, outcome: Any) -> dict:
    """What the host says, when it has its form: it goes into a log that others read.

    Raises:
        FormatError: it has another.
    """
    outcome = (
        {"other_signer": "", **outcome} if isinstance(outcome, dict) else outcome
    )  # it comes with what was sealed before
    canonical.check_fields(outcome, _OUTCOME, "the host's reply")
    if outcome["other_signer"]:
        check_digest(outcome["other_signer"])
    if outcome["failed"] < 0:
        raise FormatError("the host's reply: fewer than none failed")
    if not task.check_mode:
        check_digest(outcome["summary"])
    return outcome
