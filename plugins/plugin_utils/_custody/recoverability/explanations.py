# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain the assessment of an archived key to the user: what is wrong, and who must do what next."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import RecordedAgent
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import Remedy, offer
from ..membership.roster import Roster
from ..retention import unfinished_decisions
from . import assessment
from .assessment import ArchivedKey, Recoverability, Route

_DEPOSIT_STATES = {
    assessment.UNUSABLE: "that today's escrow agents cannot decrypt",
    assessment.OUTDATED: "changed since",
    assessment.ABSENT: "archived since",
}


class Cause(NamedTuple):
    """The reason why a key is not recoverable, and the next step.

    Attributes:
        handover_agents: The former agents who can make the key recoverable by handing over their shares.
        is_final: Whether only a backup, or a copy of the key on a host, can help.
    """

    text: str
    remedy: Remedy
    handover_agents: tuple[str, ...] = ()
    is_final: bool = False


def explain_obstacle(assessed: Recoverability, roster: Roster) -> Cause:
    """Explain why an archived key is not recoverable, and what to do. Keys with the same problem get the same text."""
    key = assessed.key
    if assessed.obstacle == assessment.DESTROYED:
        return Cause("destroyed by a decision of its agents", Remedy())
    if assessed.obstacle == assessment.APPROVED_FOR_DESTRUCTION:
        remedy = unfinished_decisions.advise_completing(str(key.destruction_decision_id))
        return Cause("marked as destroyed, but the ciphertext is still in the vault", remedy)
    if assessed.obstacle == assessment.DAMAGED:
        text = "the sealed key or too many shares are missing or damaged" if key.revisions else "no valid record"
        restore = "Restore the vault from a backup. On a vault server, first try the command bao kv undelete."
        return Cause(text, f"{restore} " + _advise_archiving(key) + " " + _advise_write_off(), is_final=True)

    if key.freeze and assessment.is_beyond_recovery(key, roster):
        write_off = offer("Write it off: run the playbook agents with keyops_write_off and keyops_reason.", "write_off")
        text = f"frozen: {key.freeze.reason}; and too few of its agents remain"
        return Cause(text, "Nobody can unfreeze it. " + write_off)
    if key.freeze:
        unfreeze = offer("If the evidence is wrong, run the playbook agents with keyops_unfreeze.", "investigate")
        destroy = offer("Otherwise destroy it (decide).", "request_decision", purpose="destroy")
        return Cause(f"frozen: {key.freeze.reason}", unfreeze + " " + destroy)

    return _explain_missing_quorum(assessed.routes[0], key, roster)


def _advise_archiving(key: ArchivedKey) -> Remedy:
    if key.disk_record:
        enrol = offer(f"For disk keys in use, {APPLY.playbook} enrols new ones", "run", playbook="apply")
        return enrol + ", if keyops_disks has a credential. That does not make the old ones recoverable."
    archive = offer(f"For keys that are still on their hosts, run {APPLY.playbook}.", "run", playbook="apply")
    return archive + " " + advise_declaring()


def advise_declaring() -> Remedy:
    """Return the sentence that follows the advice to archive keys again."""
    return offer("It skips keys that keyops_keys no longer lists, so add those first.", "add_item")


def _advise_write_off() -> Remedy:
    return offer("Write off the others: run the playbook agents with keyops_write_off and keyops_reason.", "write_off")


def _explain_missing_quorum(route: Route, key: ArchivedKey, roster: Roster) -> Cause:
    """Explain which agents a recovery group lacks for a quorum, and what to do."""
    names_by_reason: dict[str, list[str]] = {}
    for agent in route.group.agents:
        reason = _explain_absence(route.group.name, agent, key, roster)
        if reason:
            names_by_reason.setdefault(reason, []).append(agent.name)

    text = f"group {route.group.name} needs {route.group.threshold} agents and has {len(route.holders)}"
    reasons = "; ".join(f"{reason}: {', '.join(names)}" for reason, names in names_by_reason.items())
    if route.can_reach_quorum and route.is_superseded:
        names = ", ".join(route.reachable)
        rescue = offer("Recover the others to a host, and archive them again", "archive_again")
        if key.disk_record:
            rescue = Remedy("Without a credential, recover the old key, and use it as key_file")
        unavailable = offer("If they are unavailable, list them in the group's lost and successors.", "replace_agent")
        approvers = f"the playbook agents also asks {names} to approve that, because their old shares still exist"
        remedy = _advise_archiving(key) + " " + rescue + f": {approvers}. " + unavailable
        return Cause(f"{text} ({reasons})", remedy)
    if route.can_reach_quorum:
        remedy = explain_handover(route.reachable) + " " + _advise_archiving(key)
        return Cause(f"{text} ({reasons})", remedy, route.reachable)

    restore = "Have the missing agents restore their keys and prove them."
    replace = offer("enrol new agents, and replace any lost ones that the inventory still lists", "replace_agent")
    remedy = f"{restore} If they cannot, " + replace + ". " + _advise_archiving(key) + " " + _advise_write_off()
    return Cause(f"{text} ({reasons})", remedy, is_final=True)


def _explain_absence(group_name: str, recorded: RecordedAgent, key: ArchivedKey, roster: Roster) -> str:
    """Return why a recovery agent in a key's archive record cannot approve its recovery, or "" if the agent can."""
    agent = roster.find(recorded)
    if agent is None:
        if roster.is_lost(group_name, recorded):
            return "lost"
        if any(other.name == recorded.name for other in roster.agents):
            return "in the inventory with other keys"
        return "not in the inventory"

    if not agent.can_approve:
        return "lost" if agent.is_lost else "failed proof"
    if paths.share(recorded.agent_id, recorded.share) in key.missing:
        return "share missing"
    return ""


def explain_handover(former: Iterable[str]) -> Remedy:
    """Return the instruction for transferring the key shares of these former recovery agents to the current ones."""
    text = f"Run the playbook agents, which asks {', '.join(former)} to hand over their shares"
    return offer(text, "collect_replies") + " (docs/reference/agents.md)."


def explain_risk(route: Route, risk: str) -> str:
    """Return a sentence for the user about why a recovery group (``route``) may soon be unable to recover a key.

    ``risk`` says which applies: the group cannot lose another agent, or too few agents have recently proven that they
    can decrypt their secret shares.
    """
    group = route.group
    if risk == assessment.NO_MARGIN:
        return f"group {group.name} cannot lose any of {', '.join(agent.name for agent in route.holders)}"
    return f"group {group.name} needs {group.threshold} agents with a current proof and has {len(route.proven)}"


def explain_deposit(key_counts: Mapping[str, int]) -> str:
    """Describe what an escrow agency's copy of the archive lacks, or return "" if it is up to date.

    ``key_counts`` has the number of keys that are unusable, outdated or absent in that copy, by state.
    """
    parts = []
    for state, description in _DEPOSIT_STATES.items():
        if key_counts.get(state):
            parts.append(f"{format_key_count(key_counts[state])} {description}")
    return ", ".join(parts)


def format_key_count(number: int) -> str:
    """Return a number of keys as text, such as "1 key" or "2 keys"."""
    suffix = "" if number == 1 else "s"
    return f"{number} key{suffix}"


def format_key_name(key: ArchivedKey) -> str:
    """Return a key's current host and location for display, or the start of its key ID if it has no valid record."""
    if not key.revisions:
        return key.key_id[:16]

    latest = key.revisions[-1]
    host = key.new_host or latest.host
    return f"{host}:{latest.place}"
