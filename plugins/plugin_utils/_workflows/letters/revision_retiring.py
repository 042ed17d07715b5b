# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Carry out the officer's steps in retiring obsolete archives (see _custody/retention/revision_retirement.py).

Each step writes its event first, and returns a sentence for the run's output.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable

from ....module_utils._base.formats import times
from ....module_utils._base.formats.record import Record
from ....module_utils._pki.statements.decision_statement import RETIRE_REVISION
from ....module_utils._pki.statements.letter_statement import Letter
from ..._custody.membership.roster import Roster
from ..._custody.recoverability.explanations import format_key_count
from ..._custody.retention import revision_retirement
from ..._custody.retention.revision_retirement import REASON, RevisionRetirement
from ..._state.ledger import decisions, retired_revisions, retirement_waits
from ..._state.log.task_log import TaskLog
from ..._state.vault.contract import Vault
from . import retirement

#: The validity of the decision, which is long enough for the replies and an extended waiting period.
_VALIDITY = datetime.timedelta(days=90)


def describe(pending: RevisionRetirement, roster: Roster) -> str:
    """Describe which former recovery agents still have secret shares, and how far the destruction of these has got."""
    names = ", ".join(pending.list_former_names(roster))
    keys = format_key_count(len(pending.key_ids))
    fact = f"The former agents {names} still have shares of {keys}, and may form a quorum."
    if not pending.is_waiting or pending.wait.end is None:
        return f"{fact} The new agents verify their shares, and decide to destroy the old ones."

    end = times.format_time(pending.wait.end)
    text = f"{fact} A run after {end} destroys these shares; keep the names in lost until then."
    if pending.wait.objection:
        remedy = "If they are not lost, put them back into the inventory, and run this again."
        return f"{text} OBJECTION by {pending.wait.objection}. {remedy}"
    return text


def _write_event(log: TaskLog, pending: RevisionRetirement, outcome: str, step: str, detail: str) -> None:
    """Write an audit log event about one step in destroying former recovery agents' secret shares.

    ``step`` names the step, and is logged for each key in ``pending``. ``outcome`` is ``success`` or ``refused``, and
    ``detail`` is free text. Nothing is written in check mode.
    """
    if not log.check_mode:
        keys = [(key_id, step) for key_id in pending.key_ids]
        log.write(RETIRE_REVISION, outcome, keys, detail)


def request_decision(vault: Vault, log: TaskLog, pending: RevisionRetirement) -> str:
    """Store a decision to destroy former recovery agents' secret shares, for the agents' vote; return a message."""
    targets = pending.build_targets()
    decision_id, envelope = retirement.sign_decision(RETIRE_REVISION, targets, REASON, _VALIDITY)
    _write_event(log, pending, "success", "asked for", f"decision {decision_id}: {REASON}")
    decisions.create(vault, decision_id, envelope, targets)
    return f"Requested a decision to retire the old revisions of {format_key_count(len(targets))}."


def start_waiting_period(vault: Vault, log: TaskLog, pending: RevisionRetirement) -> str:
    """Start the period in which former recovery agents can object to the destruction of their secret shares.

    Return a message for the operator.
    """
    _write_event(log, pending, "success", "waiting", f"decision {pending.decision_id}: the new agents have approved")
    retirement_waits.start(vault, str(pending.decision_id))
    keys = format_key_count(len(pending.key_ids))
    return f"The new agents have verified their shares of {keys}. The waiting period begins."


def is_objection(pending: RevisionRetirement, declined: Letter) -> bool:
    """Return whether a task that a recovery agent has declined counts as an objection to destroying old secret shares.

    The task must be the vote on the destruction ``pending``, the agent must be one of the shares' former holders, and
    nobody may have objected before.
    """
    if pending.wait.objection is not None or declined.step.subject_id != pending.decision_id:
        return False

    for archive in pending.archives:
        for _group_name, agent in archive.list_old_agents():
            if agent.agent_id == declined.to.agent_id:
                return True
    return False


def add_objection(vault: Vault, log: TaskLog, pending: RevisionRetirement, agent: str, reason: str) -> str:
    """Record a former recovery agent's objection to the destruction of their secret shares, and return a message.

    The objection extends the waiting period before the destruction.
    """
    _write_event(log, pending, "refused", "objection", f"decision {pending.decision_id}: {agent} objects: {reason}")
    retirement_waits.add_objection(vault, str(pending.decision_id), agent, reason)
    return f"{agent} OBJECTS to retiring the old revisions, so the wait is extended: {reason}."


def destroy(
    vault: Vault, destroyer: Vault, log: TaskLog, pending: RevisionRetirement, all_revisions: Iterable[Record]
) -> str | None:
    """Destroy former recovery agents' secret shares, and mark the archive record revisions that list them as unusable.

    ``pending`` describes the approved destruction. If the process is killed, it can safely be run again.

    Args:
        destroyer: The same vault, with the permission to destroy objects. In check mode, its copy in memory.
        all_revisions: All valid revisions of the archive records of all keys.

    Returns:
        A message, or None if an earlier run has done all that can be done.
    """
    objects = revision_retirement.find_objects_to_destroy(vault, pending, all_revisions)
    revisions = revision_retirement.list_revisions(pending)
    numbers = {(revision.key_id, revision.number) for revision in revisions}
    if not objects and retired_revisions.find_marked(vault, numbers) == numbers:
        return None

    with destroyer.destroying():
        _write_event(log, pending, "success", "old shares", f"decision {pending.decision_id}: {REASON}")
        # The revisions are marked last, so that the next run still finds the shares that a killed run has left.
        destroyer.destroy(objects)
        retired_revisions.mark(destroyer, revisions, str(pending.decision_id))
    return f"Destroyed the shares of the old revisions of {format_key_count(len(pending.key_ids))}."
