# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What to do about a status, the most urgent first. A step is a sentence and, where there is one, a command."""

from __future__ import annotations

import datetime
import shlex
from collections.abc import Collection, Iterator, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import (
    NextStepRow,
    OpenRow,
    Status,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing.commands import write_command
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import explanations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey

#: How long before an agent's certificate expires its renewal is due.
_RENEWAL = datetime.timedelta(days=30)

#: A sentence, then the playbook and its extra variables, if there is a command.
_Step = tuple[str, ...]


def list_steps(status: Status, survey: Survey, inventory: Sequence[str], waiting: Collection[str]) -> list[NextStepRow]:
    """``text`` and ``command`` of each step. Words in capitals in a command are for the user to replace.

    Args:
        waiting: the IDs of the keys whose former quorum is retired after a waiting period.
    """
    if status["stale"]:  # any other advice would rest on what may be missing
        return [{"text": "Bring the vault up to date as described above, and run the status again.", "command": None}]
    steps = [
        *_for_keys(survey),
        *_for_alarms(status),
        *_for_former_quorums(status, survey, waiting),
        *_for_approvals(status),
        *_for_decisions(status),
        *_for_agents(status),
        *_for_deposits(status),
    ]
    if status["counts"]["recoverable"] and not status["drill"] and not any(row["drill"] for row in status["requests"]):
        steps.append(("Test a complete recovery with the real agents.", "drill", "keyops_host=HOST"))
    return [
        {"text": text, "command": write_command(inventory, *call) if call else None}
        for text, *call in dict.fromkeys(steps)
    ]


def _for_keys(survey: Survey) -> Iterator[_Step]:
    leaving: set[str] = set()
    lost: set[str] = set()
    named: set[str] = set()
    for found in survey.keys.values():
        if found.is_recoverable:
            leaving.update(found.routes[0].reachable)
            lost.update(set(found.routes[0].former) - set(found.routes[0].reachable))
        elif found.needs_attention:
            cause = explanations.explain_obstacle(found, survey.roster)
            named.update(cause.leaving)
            yield (cause.remedy, "agents") if cause.leaving else (cause.remedy,)
            if cause.is_final:
                yield "Archive the keys that are still on their hosts again.", "archive"
                variables = ("keyops_write_off=KEY_ID", "keyops_reason=REASON")
                yield (
                    "Write off the keys that are lost for good, by key ID (keyops_find shows it), owner or host.",
                    "agents",
                    *variables,
                )
    if leaving - named:
        yield explanations.explain_handover(sorted(leaving - named)), "agents"
    if lost:
        yield f"Have the other agents restore the shares of {', '.join(sorted(lost))} for the successors.", "agents"


def _for_alarms(status: Status) -> Iterator[_Step]:
    if status["alarms"]:
        yield (
            "Check the evidence of each alarm. If the key signs, revoke its certificates, replace it, and destroy its "
            "archive (docs/reference/retention.md).",
        )


def _for_former_quorums(status: Status, survey: Survey, waiting: Collection[str]) -> Iterator[_Step]:
    """Recommend the playbook agents only where it can remove a former quorum now."""
    for row in status["retirements"]:
        if row["not_before"]:
            names = ", ".join(row["former_agents"])
            yield (
                f"After {row['not_before']}, run the playbook agents to retire {names}. Keep them in lost until then.",
            )
        else:
            yield "Retire the former agents.", "agents"
    for key_id, found in survey.keys.items():
        if not found.former_quorum or not found.is_recoverable or key_id in waiting:
            continue
        groups = {route.group.name for route in found.routes if len(route.former) >= route.group.threshold}
        if groups & survey.roster.group_names:
            yield "Retire the former agents.", "agents"


def _for_approvals(status: Status) -> Iterator[_Step]:
    for row in (row for row in status["requests"] if row["possible"]):
        request = f"keyops_request_id={row['id']}"
        host = f"keyops_host={row['host']}"
        if row["needed"]:
            yield _ask(row, "request"), "agents"
        elif row["drill"]:
            yield "Complete the drill.", "drill", host
        else:
            yield f"Complete request {row['id'][:8]} (for data, run recover_data again).", "recover", host, request


def _for_decisions(status: Status) -> Iterator[_Step]:
    for row in (row for row in status["decisions"] if row["possible"]):
        decision = f"keyops_decision_id={row['id']}"
        if row["needed"]:
            yield _ask(row, "decision"), "agents"
        elif row["purpose"] == "retire":
            yield "Retire the former agents.", "agents"
        else:
            yield f"Carry out decision {row['id'][:8]}.", "decide", f"keyops_purpose={row['purpose']}", decision


def _ask(row: OpenRow, what: str) -> str:
    """Agents must get the code from the requester: anybody with a credential can put a request into the vault."""
    agents = f"{row['needed']} of {', '.join(row['awaited'])}"
    return f"Have {agents} review {what} {row['id'][:8]}, with the code that the requester gives them."


def _for_agents(status: Status) -> Iterator[_Step]:
    agents = status["agents"]
    soon = times.write_time(times.parse(status["time"]) + _RENEWAL)
    if status["counts"]["recoverable"] and (
        lost := [row["name"] for row in agents if row["state"] in ("lost", "failed")]
    ):
        text = (
            f"Unless their keys can be restored, replace {', '.join(lost)} in the inventory (docs/reference/agents.md)."
        )
        yield text, "agents"
    if due := [row["name"] for row in agents if row["state"] == "unproven" and row["key_count"]]:
        yield f"Have {', '.join(due)} prove that their keys work.", "agents"
    if expiring := [row["name"] for row in agents if row["expires"] <= soon and row["state"] != "lost"]:
        yield (f"Have {', '.join(expiring)} run keyops-agent renew, and send you the new agent.yml.",)
    if any(not row["optional"] for row in status["letters"]):
        yield "Collect the agents' replies.", "agents"


def _for_deposits(status: Status) -> Iterator[_Step]:
    for row in status["deposits"]:
        if row["awaiting_receipt"]:
            files = ("keyops_deposit_receipt=FILE", "keyops_deposit_receipt_certificate=FILE")
            yield f"Have {row['group']} verify the new deposit, and store their receipt.", "deposit", *files
        elif explanations.explain_deposit(row["counts"]):
            files = ("keyops_deposit_file=FILE", "keyops_deposit_key=FILE")
            text = f"Complete any handover in {row['group']}, then write a new deposit."
            yield text, "deposit", f"keyops_deposit_group={shlex.quote(row['group'])}", *files
