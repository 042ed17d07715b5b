# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of share_repair, which runs on the machine of each agent who replaces a lost agent or a group.

The *recipient* is the agent to whom the others release their shares, and who computes the successors' shares from them.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import cast

from ...module_utils._base.errors import AgentUnknown, OptionError
from ...module_utils._base.formats import paths, record
from ...module_utils._base.formats.record import RecordedGroup
from ...module_utils._base.remedies import Remedy
from ...module_utils._custody.membership import change_options, successions
from ...module_utils._custody.sealing import layer_requirement
from ...module_utils._pki.statements.successors import NewGroup, Successor
from ...module_utils._protocol import share_repair as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import vault_contents
from .._custody.archive import key_summary
from .._custody.membership import handovers
from .._custody.membership.handovers import HandoverIndex
from .._custody.membership.recorded_members import RecordedMembers
from .._state.ledger import current_revisions, stored_shares
from .._state.ledger.records import ValidRevisions
from .._state.vault.contract import Vault

_RECIPIENT_REMEDY = "The officer must choose a recipient who has one in recovery_groups, and run the playbook agents"


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Do one recovery agent's part in replacing a lost agent or a whole recovery group.

    Most agents encrypt their secret shares to the one agent who combines them. That agent computes the shares of the
    new agents.
    """
    # Check first, so that an error here cannot fail work that is already done.
    task.vault.report_expiring_credential()
    with task.log.refusals_recorded(_get_action_name(task), []):
        return _repair(task)


def _get_action_name(task: ControllerTask[protocol.Options]) -> str:
    """Return the name of this task's action in the event log."""
    return "reshare" if task.params["new_group"] else "replace_agent"


def _repair(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Do one recovery agent's part in replacing a lost agent or a recovery group, and return the task's result.

    For all archived keys, the agent sends their secret shares to the agent who combines them or, as that agent,
    computes the new agents' shares.
    """
    params = task.params
    successor, kem_certificates = change_options.parse_change(params)
    members = RecordedMembers(task.vault)
    replacements = _build_replacements(task, members, successor)
    old_group_id = cast(protocol.LetterOptions, params).get("old_group_id")  # set only by keyops-agent
    for group_id, group in members.kem_groups.items():
        if not old_group_id or group_id == old_group_id:
            _require_layers(params, group, replacements, kem_certificates.keys())

    results: list[protocol.Row] = []
    is_pending = False
    for _valid, in_use in current_revisions.iterate_valid_and_current(task.vault):
        if old_group_id:
            in_use = {
                key_id: _select_revisions_with_group(revisions, old_group_id) for key_id, revisions in in_use.items()
            }
        for replacement in replacements:
            if not is_pending:
                is_pending = replacement.is_pending(in_use)
            replacement.index_releases(in_use)
            unprocessed = replacement.find_unprocessed(in_use)
            if unprocessed:
                results += _repair_batch(task, unprocessed, replacement)

    if is_pending and not any(replacement.has_groups for replacement in replacements):
        raise AgentUnknown(
            f"no group that still needs this change has both {params['agent']!r} and the recipient "
            f"{params['recipient']!r}; the playbook status lists the agents of each key"
        )

    problems = {row["key_id"]: row["problem"] for row in results if row["problem"]}
    is_recipient = any(replacement.own_id == replacement.recipient_id for replacement in replacements)
    verb = "handed over" if is_recipient else "released"
    remedy = _describe_remedy(task, replacements)
    return key_summary.build_handover_result(results, verb, problems, remedy, task.check_mode)


def _require_layers(
    params: protocol.Options, group: RecordedGroup, replacements: list[_Replacement], layered_ids: Collection[str]
) -> None:
    """Check, before any share is sent, that the change keeps the post-quantum layer of a group's ML-KEM keys."""
    certificate = params["recipient_post_quantum_certificate"]
    agents = {agent.agent_id: agent for agent in group.agents}
    for replacement in replacements:
        if not replacement.can_change(group):
            continue
        layer_requirement.check_change(replacement.successor, layered_ids)
        recipient = agents[replacement.recipient_id]
        if certificate:  # with another agent's, the recipient could not decrypt the released shares
            stored_shares.read_recipient(
                certificate, "recipient_post_quantum_certificate", None, recipient.signing_certificate
            )
        elif recipient.agent_id != replacement.own_id and recipient.agent_id not in layered_ids:
            layer_requirement.refuse_unknown_recipient(Remedy(_RECIPIENT_REMEDY))


def _describe_remedy(task: ControllerTask[protocol.Options], replacements: list[_Replacement]) -> str:
    """Return a message on which recovery agents must act if some secret shares could not be sent or computed."""
    awaited: set[str] = set()
    for replacement in replacements:
        awaited |= replacement.awaited
    if not awaited:
        return "Another agent of the group must take part instead"
    names = " or ".join(sorted(awaited))
    return f"{names} must release their shares first; then {task.params['agent']} answers a new letter"


def _select_revisions_with_group(revisions: list[record.Record], group_id: str) -> list[record.Record]:
    """Return the revisions of a key's archive record that have a recovery group with this ID."""
    selected = []
    for revision in revisions:
        if any(successions.get_group_id(group) == group_id for group in revision.groups):
            selected.append(revision)
    return selected


def _build_replacements(
    task: ControllerTask[protocol.Options], members: RecordedMembers, successor: Successor | NewGroup
) -> list[_Replacement]:
    """Return the objects that track the progress of replacing a lost recovery agent or a whole group of agents.

    The options name the lost agent and the agent who combines the secret shares. An agent has one ID per encryption
    key, so there is one object for each pair of their IDs. If ``successor`` is a new group, its ID takes the place of
    the lost agent's. All names are checked before any secret share is sent.
    """
    if isinstance(successor, NewGroup):
        members.require_group("new_group", successor.name)
        lost_ids = {successor.agent_id}
    else:
        lost_ids = members.resolve("lost", task.params["lost"] or "") - {successor.agent_id}
    if not lost_ids:
        raise OptionError("successor: has the keys of the lost agent; use the agent.yml from the new enrolment")

    recipient_ids = members.resolve("recipient", task.params["recipient"]) - lost_ids
    if not recipient_ids:
        raise OptionError("recipient: is the lost agent; choose an agent who still has their keys")

    own_id = task.call(protocol.IDENTIFY, None).relay["agent_id"]
    members.require_own_keys(task.params["agent"], own_id)

    replacements = []
    for lost_id in sorted(lost_ids):
        for recipient_id in sorted(recipient_ids):
            replacements.append(_Replacement(task.vault, successor, own_id, lost_id, recipient_id))
    return replacements


class _Replacement:
    """The progress of replacing one lost agent, or one group, with one recipient who combines the shares.

    Attributes:
        lost_id: The lost agent's ID, or the group ID of the new group.
        last_id: The new agent whose handovers are stored last. Once that agent has a share, all others have theirs.
        has_groups: Whether a changing group in use has this agent and the recipient.
        awaited: The names of the agents who have not released a share that the recipient lacks.
    """

    def __init__(
        self, vault: Vault, successor: Successor | NewGroup, own_id: str, lost_id: str, recipient_id: str
    ) -> None:
        """Start tracking the replacement of a lost recovery agent or a group, and read which shares were already sent.

        ``own_id`` is the agent who runs the task, and ``recipient_id`` the agent who combines the secret shares.
        ``lost_id`` is the lost agent's ID, or the new recovery group's.
        """
        self.last_id = successor.prover_id if isinstance(successor, NewGroup) else successor.agent_id
        if self.last_id == recipient_id:
            raise OptionError(
                "recipient: computes the shares, so cannot also be the successor or the prover; choose another agent"
            )
        self.successor = successor
        self.lost_id = lost_id
        self.recipient_id = recipient_id
        self.has_groups = False
        self.own_id = own_id
        self.awaited: set[str] = set()
        self._released = HandoverIndex(vault, paths.replacement, recipient_id)
        if own_id == recipient_id:
            self._already_sent = handovers.find_sent_groups(
                vault, paths.handover, self.last_id, own_id, lost_id, successor
            )
        else:
            self._already_sent = handovers.find_sent_groups(
                vault, paths.replacement, recipient_id, own_id, lost_id, successor
            )

    def is_pending(self, in_use: ValidRevisions) -> bool:
        """Return whether any of these archive records still has the lost agent, or the recovery group to replace."""
        for _group_ref, group in handovers.list_groups(in_use):
            if successions.is_affected(group, self.lost_id, self.successor):
                return True
        return False

    def record_missing_releases(self, revisions: ValidRevisions, rows: list[protocol.Row]) -> None:
        """Add to ``self.awaited`` the recovery agents who have yet to send their secret shares to this agent.

        Only the keys with a problem in ``rows`` (per-key results) count. This does nothing unless this agent is the one
        who combines the shares to compute those of the new agents.
        """
        if self.own_id != self.recipient_id:
            return
        groups = dict(handovers.list_groups(revisions))
        for row in rows:
            if not row["problem"]:
                continue
            group_ref = (row["key_id"], row["record"], row["group"])
            releases = self._released.read([group_ref])
            for agent in groups[group_ref].agents:
                if agent.agent_id not in releases and agent.agent_id not in (self.own_id, self.lost_id):
                    self.awaited.add(agent.name)

    def index_releases(self, in_use: ValidRevisions) -> None:
        """Build a lookup of the secret shares that other recovery agents have sent to this agent, who combines them.

        ``in_use`` has the current archive records, which list these agents. This does nothing if another agent was
        chosen to combine the shares.
        """
        if self.recipient_id != self.own_id:
            return
        member_ids: set[str] = set()
        for revisions in in_use.values():
            for revision in revisions:
                for group in self._list_affected_groups(revision):
                    member_ids.update(agent.agent_id for agent in group.agents)
        self._released.add_signers(member_ids - {self.lost_id, self.recipient_id})

    def find_unprocessed(self, in_use: ValidRevisions) -> ValidRevisions:
        """Return the archive records for which this recovery agent has yet to send or compute secret shares.

        This also sets ``self.has_groups``.
        """
        unprocessed: ValidRevisions = {}
        for key_id, revisions in in_use.items():
            for revision in revisions:
                groups = self._list_affected_groups(revision)
                self.has_groups |= bool(groups)
                if any((revision.key_id, revision.number, group.name) not in self._already_sent for group in groups):
                    unprocessed.setdefault(key_id, []).append(revision)
        return unprocessed

    def _list_affected_groups(self, revision: record.Record) -> list[RecordedGroup]:
        """Return the recovery groups of an archive record whose change of agents this agent can help with.

        These include both this agent and the agent who combines the secret shares.
        """
        return [group for group in revision.groups if self.can_change(group)]

    def can_change(self, group: RecordedGroup) -> bool:
        """Return whether the change affects a group that has both this agent and the recipient."""
        if not successions.is_affected(group, self.lost_id, self.successor):
            return False
        member_ids = {agent.agent_id for agent in group.agents}
        return self.own_id in member_ids and self.recipient_id in member_ids

    def read_released(self, revisions: ValidRevisions) -> dict[str, list[str]]:
        """Return the signed messages in which recovery agents sent their secret shares for these archive records.

        The messages are those to the agent who combines the shares, in base64, by signer ID.
        """
        group_refs = [group_ref for group_ref, _group in handovers.list_groups(revisions)]
        return self._released.read_encoded(group_refs)


def _repair_batch(
    task: ControllerTask[protocol.Options], revisions: ValidRevisions, replacement: _Replacement
) -> list[protocol.Row]:
    """Have a recovery agent send or compute the secret shares that replace a lost agent or a group, for some keys.

    The agent's signed messages are logged and stored, except in check mode. Return the entries for the module's
    ``results``.
    """
    keys = vault_contents.read_for_agent(task.vault, revisions, replacement.own_id)
    released = replacement.read_released(revisions)
    request = protocol.RepairRequest(
        lost_id=replacement.lost_id, recipient_id=replacement.recipient_id, keys=keys, released=released
    )
    reply = task.call(protocol.REPAIR, request)
    replacement.record_missing_releases(revisions, reply.results)

    changed_keys = [(row["key_id"], f"record {row['record']}") for row in reply.results if row["changed"]]
    if changed_keys and not task.check_mode:
        # The event is written first, so that the vault has no statement that the log lacks.
        detail = f"{_describe_change(task, replacement)}, by {task.params['agent']}"
        task.log.write(_get_action_name(task), "success", changed_keys, detail)
        handovers.add_outgoing(task.vault, reply.relay["agent_id"], reply.relay, replacement.last_id)
    return list(reply.results)


def _describe_change(task: ControllerTask[protocol.Options], replacement: _Replacement) -> str:
    """Describe for the event log which agent or recovery group is replaced, and by whom."""
    successor = replacement.successor
    short_id = replacement.lost_id[:16]
    if isinstance(successor, NewGroup):
        return f"group {successor.name} is to have {successor.threshold} of {len(successor.agents)} agents ({short_id})"
    return f"{task.params['lost']} ({short_id}) is lost; successor {successor.agent_id[:16]}"
