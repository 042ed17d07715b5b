# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of share_handover, which runs on the departing agent's own machine.

All records are processed, in batches of keys. Shares that were already handed to this successor are skipped, so an
interrupted run resumes where it stopped.
"""

from __future__ import annotations

from ...module_utils._base.formats import canonical, paths
from ...module_utils._base.formats.record import Record
from ...module_utils._custody.membership.change_options import parse_successor
from ...module_utils._custody.membership.successions import GroupRef, is_affected
from ...module_utils._custody.sealing import layer_requirement
from ...module_utils._pki.statements.successors import Successor
from ...module_utils._protocol import share_handover as protocol
from ...module_utils._protocol.agent_keys import SharesRequest
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import vault_contents
from .._custody.archive import key_summary
from .._custody.membership import handovers
from .._custody.membership.recorded_members import RecordedMembers
from .._state.ledger import current_revisions
from .._state.ledger.records import ValidRevisions

_REMEDY = (
    "Correct that and answer the letter again. If a share is lost, the officer must add you to lost in "
    "recovery_groups, so that the other agents restore it"
)


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Transfer all secret shares of a departing recovery agent to their successor."""
    # Check first, so that an error here cannot fail work that is already done.
    task.vault.report_expiring_credential()
    with task.log.refusals_recorded("hand_over", []):
        successor = parse_successor(task.params["successor"])
        return _hand_over(task, successor)


def _hand_over(task: ControllerTask[protocol.Options], successor: Successor) -> TaskResult:
    """Transfer a recovery agent's secret shares that their successor was not yet sent, and return the task's result."""
    own_id = task.call(protocol.IDENTIFY, None).relay["agent_id"]
    members = RecordedMembers(task.vault)
    members.require_own_keys(task.params["agent"], own_id)
    if any(is_affected(group, own_id, successor) for group in members.kem_groups.values()):
        has_certificate = bool(task.params["successor"].get("post_quantum_certificate"))
        layer_requirement.check_receiver("successor", successor.name, has_certificate)
    already_sent = handovers.find_sent_groups(
        task.vault, paths.handover, to_id=successor.agent_id, signer_id=own_id, replaced_id=own_id, successor=successor
    )

    results: list[protocol.Row] = []
    attempted_key_ids: set[str] = set()
    for _valid, in_use in current_revisions.iterate_valid_and_current(task.vault):
        pending: ValidRevisions = {}
        for key_id, revisions in in_use.items():
            for revision in revisions:
                if _has_unsent_share(revision, own_id, already_sent):
                    pending.setdefault(key_id, []).append(revision)
        if pending:
            results += _hand_over_batch(task, own_id, successor, pending)
            attempted_key_ids.update(pending)

    problems = _collect_problems(attempted_key_ids, already_sent, results)
    return key_summary.build_handover_result(results, "handed over", problems, _REMEDY, task.check_mode)


def _collect_problems(
    attempted_key_ids: set[str], already_sent: set[GroupRef], rows: list[protocol.Row]
) -> dict[str, str]:
    """Return, by key ID, why a recovery agent's secret share of a key could not be transferred to their successor."""
    sent_key_ids = {key_id for key_id, _number, _group_name in already_sent}
    reported_key_ids = {row["key_id"] for row in rows}

    problems = {}
    for key_id in attempted_key_ids - sent_key_ids - reported_key_ids:
        problems[key_id] = "its record has a different signing key for this agent"
    for row in rows:
        if row["problems"]:
            problems[row["key_id"]] = row["problems"][-1]
    return problems


def _has_unsent_share(revision: Record, own_id: str, already_sent: set[GroupRef]) -> bool:
    """Return whether the agent ``own_id`` has yet to send their successor a secret share of this archive record."""
    for group in revision.groups:
        for agent in group.agents:
            if agent.agent_id == own_id and (revision.key_id, revision.number, group.name) not in already_sent:
                return True
    return False


def _hand_over_batch(
    task: ControllerTask[protocol.Options], own_id: str, successor: Successor, revisions: ValidRevisions
) -> list[protocol.Row]:
    """Have a recovery agent re-encrypt their secret shares in these archive records to their successor.

    The signed transfers are logged and stored, except in check mode. Return the entries for the step's ``results``.
    """
    request = SharesRequest(keys=vault_contents.read_for_agent(task.vault, revisions, own_id))
    reply = task.call(protocol.HAND_OVER, request)
    if reply.relay["handovers"] and not task.check_mode:
        keys = []
        for row in reply.results:
            if row["changed"]:
                keys.append((row["key_id"], f"record {row['record']}: {task.params['agent']} to {successor.name}"))
        # The event is written first, so that the vault has no handover that the log lacks.
        task.log.write("hand_over", "success", keys, f"successor {successor.name} ({successor.agent_id[:16]})")
        envelopes = [canonical.decode_base64(text) for text in reply.relay["handovers"]]
        handovers.add_handovers(task.vault, paths.handover, successor.agent_id, reply.relay["agent_id"], envelopes)
    return list(reply.results)
