# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge a copy into the vault, and accept a rollback or a new vault.

1. Decide whether the operator vouches for the copy, and plan the merge (ledger/merge.py). A copy with an object that
   fails verification is not trusted, and nothing is accepted with it.
2. During a known rollback, log the bans that are not restored. They fail the status.
3. Log the merge, and then restore the objects.
4. Accept last, so that a killed run leaves a vault that is still known to be stale.
"""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import paths
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._custody.sealing.groups import parse_groups
from ...module_utils._protocol import vault_merge as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.archive import key_summary
from .._state.ledger import destroyed_archives, lost_bans, merge, records, standing
from .._state.ledger.kinds import Merge
from .._state.ledger.merging import archive_rules, diverged_orders, trust
from .._state.ledger.merging.comparison import Comparison
from .._state.ledger.merging.outcomes import Reason
from .._state.log import acceptances, event_log, known_heads
from .._state.migration import merge_report
from .._state.vault.contract import Vault
from .._state.vault.named import rename_option_in_errors
from .._state.vault.open import open_vault

#: Values that show that the operator mistook a reason option for a switch.
_SWITCH_VALUES = ("", "yes", "no", "y", "n", "true", "false", "on", "off", "0", "1", "none", "null", "reason")
_AFTER_ROLLBACK = (
    "Approved destructions can be carried out again: compare decisions and holds in the status first. Repeat each run "
    "of compromise and retire_host since the backup, unless a newer copy has restored its result."
)


@dataclass
class _Agent:
    """A recovery agent's name and signing certificates. The keys of one agent ID may have several certificates."""

    name: str
    certificates: set[bytes] = field(default_factory=set)


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Add to the vault (the key archive's store) what was written only to an SQLite copy of it.

    The options ``accept_rollback`` and ``accept_new_vault`` also log the operator's consent to use a vault that was
    reset to an earlier state, or that replaces another one. That is skipped if an object of the copy was rejected.
    """
    task.vault.require_every_read()
    copy_path = task.params["copy"]
    reasons = _read_reasons(task.params)
    dismissals = task.params["dismiss_bans"]
    if not copy_path and not reasons and not dismissals:
        raise OptionError("copy: is required, unless accept_rollback, accept_new_vault or dismiss_bans is given")
    if copy_path and not os.path.isabs(copy_path):
        raise OptionError("copy: is not an absolute path")

    lost_bans.require_known(task.vault, dismissals)

    result = protocol.Result(
        changed=False, results=[], restored=[], not_restored=[], rejected=[], left=[], summary=[], remedies=[]
    )
    if copy_path:
        with rename_option_in_errors("copy"):
            copy = open_vault({"backend": "sqlite", "path": copy_path}, check_mode=True, may_create=False)
        with copy:
            result = _merge_copy(task, copy, reasons)
            if acceptances.ROLLBACK in reasons:
                _report_incomplete_copy(task.vault, copy, result)

    if result["rejected"]:
        reasons = {}
    for key_id in lost_bans.dismiss(task.vault, task.log, dismissals):
        result["changed"] = True
        result["summary"].append(f"{'Would be dismissed' if task.check_mode else 'Dismissed'}: ban of key {key_id}")
    for option, reason in reasons.items():  # 4
        accept = _ACCEPTANCES[option]
        changed, summary_line = accept(task, reason)
        result["changed"] |= changed
        result["summary"] = [*result["summary"], summary_line]

    if acceptances.ROLLBACK not in reasons:
        messages.report(*known_heads.list_doubts(task.vault))
    return dict(result)


def _report_incomplete_copy(vault: Vault, copy: Vault, result: protocol.Result) -> None:
    """Report a copy that lacks a lost event too. It may be the wrong file, or only the best that is left."""
    lost = event_log.find_missing_heads(copy, known_heads.find_unaccepted_heads(vault))
    if not lost:
        return
    message = Message(
        "incomplete-vault-copy",
        f"The copy lacks the lost event {max(head.number for head in lost)} too, so it is an older file or another "
        "vault's, and keys, bans and holds may still be missing",
        offer("If there is a newer copy, keep it, and repeat this command with it.", "correct"),
    )
    messages.report(message)
    result["summary"].append(f"INCOMPLETE: {message.format()}")


def _read_reasons(params: protocol.Options) -> dict[str, str]:
    """Return the texts of the options ``accept_rollback`` and ``accept_new_vault`` that are set, by option name.

    Each is the operator's reason for using a vault that was restored from a backup or replaced. Raise OptionError for a
    value such as "yes", which shows that the option was mistaken for a boolean.
    """
    given = {
        acceptances.ROLLBACK: params["accept_rollback"],
        acceptances.NEW_VAULT: params["accept_new_vault"],
    }
    reasons = {}
    for option, reason in given.items():
        if not reason:
            continue
        if reason.strip().lower() in _SWITCH_VALUES:
            raise OptionError(f"{option}: is a reason for the event log, not a switch; omit it to accept nothing")
        reasons[option] = reason
    return reasons


def _accept_rollback(task: ControllerTask[protocol.Options], reason: str) -> tuple[bool, str]:
    """Log that the operator accepts that the vault has gone back to an earlier state, as after restoring a backup.

    Returns:
        Whether there was a rollback, and a line for the summary.
    """
    if not task.log.accept_rollback(reason):
        return False, "There is no rollback to accept, or it is already accepted."
    verb = "would be" if task.check_mode else "was"
    return True, f"The rollback {verb} accepted. {_AFTER_ROLLBACK}"


def _accept_new_vault(task: ControllerTask[protocol.Options], reason: str) -> tuple[bool, str]:
    """Record that the operator accepts this vault for hosts whose keys were archived in another vault.

    Returns:
        Whether the acceptance is new, and a line for the summary.
    """
    if acceptances.is_recorded(task.vault, [acceptances.NEW_VAULT]):
        return False, "This vault is already accepted."

    if not task.check_mode:
        task.log.write(acceptances.NEW_VAULT, "success", detail=reason)
    verb = "would be" if task.check_mode else "was"
    return True, (
        f"This vault {verb} accepted for hosts whose keys were archived elsewhere. "
        "Run the playbook apply: until then, this vault cannot recover their keys."
    )


#: The handlers by option name, which is also the action of the event that each one writes.
_ACCEPTANCES = {acceptances.ROLLBACK: _accept_rollback, acceptances.NEW_VAULT: _accept_new_vault}


def _merge_copy(task: ControllerTask[protocol.Options], copy: Vault, reasons: Mapping[str, str]) -> protocol.Result:
    """Add to the vault what only its copy has, except in check mode, and return the module's result."""
    origin = trust.examine(copy, task.vault)  # 1
    both, agents = _compare(task, copy, origin.is_trusted(reasons))
    plan = merge.plan(both)
    if both.is_trusted and plan.list_omitted(Reason.REJECTED):
        both, agents = _compare(task, copy, is_trusted=False)
        plan = merge.plan(both)

    has_lost_bans = False
    if origin.is_rollback_known:  # 2
        ban_paths = [path for path in plan.list_omitted(Reason.UNTRUSTED) if path.startswith(paths.BANS)]
        has_lost_bans = lost_bans.record(task.vault, task.log, [path.removeprefix(paths.BANS) for path in ban_paths])

    counts_by_agent = Counter(path.split("/")[-2] for path in plan.list_restored(Merge.STATEMENT))
    decision_ids = destroyed_archives.read_decision_ids(copy, _list_key_ids(plan, Merge.DESTRUCTION))
    key_states = dict.fromkeys(_list_key_ids(plan, Merge.HOLD), "holds from the copy")
    for key_id, decision_id in decision_ids.items():
        key_states[key_id] = f"marked as destroyed by decision {decision_id}"
    omissions = [*merge_report.describe_omissions(plan, origin), *_describe_revived_keys(task.vault, decision_ids)]
    orders = list(merge_report.describe_orders(diverged_orders.find(both, plan.list_omitted(Reason.SUPERSEDED))))

    if plan.restored and not task.check_mode:  # 3
        detail = _build_event_detail(copy, agents, counts_by_agent)
        subjects = list(key_states.items())
        if both.is_trusted:
            detail = f"{trust.describe_trusted(copy)}: {reasons[origin.option]}; {detail}"
            subjects += [("", incident) for incident in plan.incidents]
        new_head = task.log.write("merge", "success", subjects, detail)
        task.log.remember_head(new_head, binds_copies=bool(key_states))
        merge.restore(both, plan)
    collisions = plan.list_omitted(Reason.COLLISION) if both.is_trusted and not task.check_mode else []
    has_noted = bool(collisions) and archive_rules.note_colliding_certificates(both, collisions)
    frozen_ids, has_new_alarm = archive_rules.raise_alarms(both, task.log) if both.is_trusted else ([], False)
    messages.report(*(replace(omission, place=task.params["copy"] or "") for omission in omissions))
    messages.report(*merge_report.describe_signing_keys(plan, task.vault, frozen_ids), *orders)

    rows: list[protocol.Row] = []
    for agent_id, count in counts_by_agent.items():
        rows.append({"agent": agents[agent_id].name, "agent_id": agent_id, "statements": count})
    summary = key_summary.summarize(copy, key_states)
    summary += merge_report.summarize(plan, both.is_trusted, task.check_mode)
    left, remedy = merge_report.describe_rejected(plan)
    return {
        "changed": bool(plan.restored or has_lost_bans or has_noted or has_new_alarm),
        "results": sorted(rows, key=lambda row: (row["agent"], row["agent_id"])),
        "restored": merge_report.list_restored(plan),
        "not_restored": merge_report.list_omitted(plan),
        "rejected": plan.list_omitted(Reason.REJECTED),
        "left": left,
        "remedies": remedies.list_steps([remedy]),
        "summary": summary + [order.format() for order in orders],
    }


def _compare(
    task: ControllerTask[protocol.Options], copy: Vault, is_trusted: bool
) -> tuple[Comparison, dict[str, _Agent]]:
    """Return the comparison of the vaults, and the agents whose statements are merged."""
    agents = _list_agents(task, [task.vault, copy] if is_trusted else [task.vault])
    certificates = {agent_id: agent.certificates for agent_id, agent in agents.items()}
    dismissed = set(task.params["dismiss_bans"])
    if standing.list_banned(copy) - standing.list_banned(task.vault):  # only then is the log read
        dismissed |= lost_bans.list_dismissed(task.vault)
    return Comparison(copy, task.vault, is_trusted, certificates, set(map(paths.ban, dismissed))), agents


def _list_key_ids(plan: merge.Plan, rule: Merge) -> list[str]:
    """Return the keys whose holds, or whose marks of destruction, are restored."""
    return [path.split("/")[1] for path in plan.list_restored(rule)]


def _describe_revived_keys(vault: Vault, decision_ids: Mapping[str, str]) -> Iterator[Message]:
    """Name the decisions, given by key ID, that have destroyed keys of which the vault has archives."""
    revived = [key_id for key_id, revisions in records.read_valid(vault, decision_ids).items() if revisions]
    for decision_id in sorted({decision_ids[key_id] for key_id in revived}):
        text = f"run the playbook decide again with the decision {decision_id}"
        remedy = offer(text, "run", playbook="decide", keyops_decision_id=decision_id, keyops_purpose="destroy")
        yield Message("destruction-not-merged", "destroyed keys are back in the vault", remedy)


def _build_event_detail(copy: Vault, agents: Mapping[str, _Agent], counts_by_agent: Mapping[str, int]) -> str:
    """Return the text of the log event for merging a copy of the vault into the original.

    It has the number of signed messages merged for each recovery agent, and identifies the copy's last log event.
    """
    entries = [f"{agents[agent_id].name} ({count})" for agent_id, count in sorted(counts_by_agent.items())]
    signers = ", ".join(entries) or "nobody"
    head = event_log.read_head(copy)
    return f"statements of {signers}, from a copy whose log had event {head.number}, {head.digest}"


def _list_agents(task: ControllerTask[protocol.Options], vaults: Sequence[Vault]) -> dict[str, _Agent]:
    """Return, by ID, the name and signing certificates of every known recovery agent (a holder of key shares).

    They come from these vaults' records of archived keys, and from the option ``recovery_groups``.
    """
    agents: dict[str, _Agent] = {}
    for vault in vaults:
        for agent in records.list_agents(records.iterate_all_valid(vault)):
            _add_agent(agents, agent.agent_id, agent.name, agent.signing_certificate)

    group_options = task.params["recovery_groups"]
    if group_options:
        for group in parse_groups(group_options, task.params["minimum_threshold"], None):
            for successor in group.agents:
                _add_agent(agents, successor.agent_id, successor.name, successor.signing_certificate)
    return agents


def _add_agent(agents: dict[str, _Agent], agent_id: str, name: str, certificate: bytes) -> None:
    """Add a recovery agent's signing certificate to ``agents``. The first name given for an agent ID is kept."""
    if agent_id not in agents:
        agents[agent_id] = _Agent(name)
    agents[agent_id].certificates.add(certificate)
