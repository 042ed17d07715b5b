# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of recovery_approval, which runs on the agent's own machine.

The agent does not rely on any check here. The host side verifies everything, because the vault may be compromised.
"""

from __future__ import annotations

from ...module_utils._base import messages
from ...module_utils._base.errors import AgentUnknown
from ...module_utils._base.formats import canonical
from ...module_utils._base.formats.record import check_id
from ...module_utils._protocol import recovery_approval as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostFailed, HostReply
from .._custody.approvals import disk_requests, stored_requests, vault_contents
from .._custody.approvals.vault_contents import create_approval
from .._state.ledger import alarms, records
from .._state.log import event_log
from .._state.vault.suggestion import suggest


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Approve, as one recovery agent, a request to recover archived keys."""
    # Check first, so that an error here cannot fail a completed approval.
    task.vault.report_expiring_credential()
    return _approve(task)


def _approve(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Fetch a recovery request and the agent's secret shares, have the agent sign approvals, and store them."""
    request_id = check_id(task.params["request_id"], "request_id")
    agent_name = task.params["agent"]
    with task.log.refusals_recorded("approve", []):
        task.require_own_machine("recovery_approval")
        envelope = stored_requests.read(task.vault, request_id)
        key_ids = stored_requests.read_key_ids(envelope, request_id)

    with task.log.refusals_recorded("approve", key_ids):
        head = event_log.read_head(task.vault)
        contents = vault_contents.read(task.vault, request_id, key_ids, for_agent=agent_name, envelope=envelope)
        relay: protocol.ApproveRequest = {
            "envelope": canonical.encode_base64(envelope),
            "head": {"number": head.number, "digest": head.digest},
            "keys": contents.keys,
        }
        reply = _call_host(task, relay, contents)

    if not task.check_mode and reply.relay["approvals"]:
        # The event comes first: an interruption leaves one event too many, never an approval without its event.
        event_keys = [(key_id, f"agent {agent_name}") for key_id in reply.relay["approvals"]]
        task.log.write("approve", "success", event_keys, f"request {request_id}")
        for key_id, approval in reply.relay["approvals"].items():
            signed_approval = canonical.decode_base64(approval["envelope"])
            create_approval(task.vault, request_id, key_id, approval["agent_id"], signed_approval)

    vault_contents.report_invalid_records(contents.revisions.values())
    messages.report(*alarms.describe(alarms.read(task.vault, key_ids)))
    return {**reply.raw, "volumes": disk_requests.describe_for_agents(contents.revisions)}


def _call_host(
    task: ControllerTask[protocol.Options], relay: protocol.ApproveRequest, contents: vault_contents.VaultContents
) -> HostReply[protocol.ApproveReply, protocol.Row]:
    """Run the module on the recovery agent's machine to sign the approvals, and return its reply.

    If no archive record has the agent's name, the error suggests a similar one.
    """
    try:
        return task.call(protocol.APPROVE, relay)
    except HostFailed as error:
        recorded_names = set()
        for series in contents.revisions.values():
            for agent in records.list_agents(records.list_valid(series)):
                recorded_names.add(agent.name)

        agent_name = task.params["agent"]
        if error.result.get("error_class") != AgentUnknown.__name__ or agent_name in recorded_names:
            raise
        raise HostFailed({**error.result, "msg": f"{error}{suggest(agent_name, recorded_names)}"}) from None
