# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The status as text, for a terminal and for the audit's page. Every list is cut, and says how much was left out."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterable, Iterator, Mapping, Sequence, Sized

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import (
    AgentRow,
    DecisionRow,
    DepositRow,
    DrillRow,
    OpenRow,
    RetirementRow,
    Row,
    Status,
    TallyRow,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.explanations import count_keys, explain_deposit

#: A label and its lines.
Section = tuple[str, list[str]]
#: The lines by label, before empty lines and None are removed.
_RawSections = Mapping[str, Sequence[str | None]]

_ROWS = 4
_AGENTS = 12
_STEPS = 6
_KEYS = 20
_EVENTS = 20
_LABEL = 17
_WIDTH = 100
_COMMAND = "  ansible-playbook "
_LONG_ID = re.compile(r"\b([0-9a-f]{8})[0-9a-f]{56}\b")
_PROOFS = {"proven": "proof {}", "unproven": "proof {} is too old", "failed": "proof FAILED {}", "lost": "LOST"}


def list_sections(status: Status) -> list[Section]:
    """The summary of a vault."""
    counts = status["counts"]
    drill = status["drill"]
    keys = "{recoverable} recoverable ({at_risk} of them at risk), {not_recoverable} not recoverable".format(**counts)
    for name in ("written_off", "destroyed"):
        if counts.get(name):
            keys += f", {counts[name]} {name.replace('_', ' ')}"
    agents = sorted(status["agents"], key=lambda row: ("lost", "failed", "unproven", "proven").index(row["state"]))
    letters = sorted(status.get("letters", ()), key=lambda row: (not row["reason"], row["agent"]))
    steps = [
        line for row in status["next"][:_STEPS] for line in (row["text"], row["command"] and f"  {row['command']}")
    ]
    sections: _RawSections = {
        "Vault": [status["vault"], status["stale"]],
        "Archived keys": [keys],
        "NOT RECOVERABLE": _write_tally(status["not_recoverable"], "{keys}: {text}: {examples}"),
        "ALARMS": _write_tally(status.get("alarms", ()), "evidence of signing for {examples}: {text}"),
        "Written off": _write_tally(status.get("written_off", ()), "{keys}: {text}: {examples}"),
        "At risk": _write_tally(status["at_risk"], "{keys}: {text}"),
        "Without a host": _write_tally(status["without_host"], "{keys}: {examples}"),
        "Former agents": _write_tally(status["former_agents"], "{text} still form a quorum for {keys}"),
        "Old revisions": _cut([_write_retirement(row) for row in status.get("retirements", ())]),
        "Agents": _cut([_write_agent(row, status["time"]) for row in agents], _AGENTS),
        "Requests": _cut([_write_open(row, f"for {row['host']}") for row in status["requests"]]) or ["none open"],
        "Decisions": _cut([_write_decision(row) for row in status["decisions"]]) or ["none open"],
        "Letters": _cut(list(map(mailbox.write_line, letters)), _AGENTS),
        "Holds": _write_tally(status["holds"], "{keys}: {text}") or ["none"],
        "Freezes": _write_tally(status["freezes"], "{keys}: {text}") or ["none"],
        "Deposits": _cut(list(map(_write_deposit, status["deposits"]))) or ["none"],
        "Last drill": [_write_drill(drill) if drill else "never"],
        "Problems": _cut(status["problems"]),
        "Next": [*steps, *_count_rest(status["next"], _STEPS)] or ["nothing to do"],
    }
    return _clean(sections)


def write_summary(status: Status) -> list[str]:
    """The lines of the summary."""
    return list(_lay_out(list_sections(status)))


def write_keys(rows: Sequence[Row]) -> list[str]:
    """The lines of keys that were looked up."""
    lines = [line for row in rows[:_KEYS] for line in (*_lay_out(_describe_key(row)), "")]
    return [*lines[:-1], *_count_rest(rows, _KEYS)]


def _describe_key(row: Row) -> list[Section]:
    state = "recoverable" + (", at risk" if row["risks"] else "") if row["recoverable"] else "NOT RECOVERABLE"
    holders = [f"{name}{'' if name in row['proven'] else ' (no current proof)'}" for name in row["holders"]]
    gone = " (the host is not in the inventory)" if row["without_host"] else ""
    history = [
        _LONG_ID.sub(r"\1", "{time} {action} ({outcome}, {actor}) {detail}".format(**event)) for event in row["history"]
    ]
    sections: _RawSections = {
        "Key": [row["key_id"], row["host"] and "{algorithm}, {usage}, of {key_owner}".format(**row)],
        "Location": [row["host"] and f"{row['host']}:{row['place']}{gone}"],
        "State": [state, *row["causes"]],
        "Written off": [row["written_off"]],
        "ALARM": [row["alarm"] and f"evidence of signing: {row['alarm']}"],
        "Agents": [row["group"] and f"{row['threshold']} needed of {row['group']}: {', '.join(holders) or 'nobody'}"],
        "Former agents": [f"{', '.join(row['former_quorum'])} still form a quorum"] if row["former_quorum"] else [],
        "Holds": row["holds"],
        "Freeze ID": [row["freeze_id"]],
        "Deposits": [f"{group}: {text}" for group, text in row["deposits"].items()],
        "Certificates": [
            "{subject}, serial {serial}, expires {expires}".format(**item) for item in row["certificates"]
        ],
        "History": [*_count_rest(history, _EVENTS), *history[-_EVENTS:]],
    }
    return _clean(sections)


def _clean(sections: _RawSections) -> list[Section]:
    """Without empty lines and sections. Texts from the vault do nothing to a terminal."""
    return [(label, [show(line) for line in lines if line]) for label, lines in sections.items() if any(lines)]


def _lay_out(sections: Iterable[Section]) -> Iterator[str]:
    wrapper = textwrap.TextWrapper(_WIDTH, subsequent_indent="  ", break_long_words=False, break_on_hyphens=False)
    for label, lines in sections:
        for part in (part for line in lines for part in ([line] if line.startswith(_COMMAND) else wrapper.wrap(line))):
            yield f"{label:<{_LABEL}}{part}"
            label = ""


def _cut(lines: Sequence[str], most: int = _ROWS) -> list[str]:
    return [*lines[:most], *_count_rest(lines, most)]


def _count_rest(rows: Sized, shown: int) -> list[str]:
    return [f"({len(rows) - shown} more; keyops_status_file lists all)"] if len(rows) > shown else []


def _write_tally(rows: Sequence[TallyRow], pattern: str) -> list[str]:
    def write(row: TallyRow) -> str:
        examples = ", ".join(row["examples"]) + (", ..." if row["key_count"] > len(row["examples"]) else "")
        return pattern.format(keys=count_keys(row["key_count"]), text=row["text"], examples=examples)

    return _cut(list(map(write, rows)))


def _write_agent(row: AgentRow, now: str) -> str:
    is_new = row["state"] == "unproven" and not row["last_proof"]
    proof = "no proof yet" if is_new else _PROOFS[row["state"]].format((row["last_proof"] or "")[:10])
    expiry = f"certificate {'expires' if row['expires'] > now else 'EXPIRED'} {row['expires'][:10]}"
    return f"{row['name']} ({', '.join(row['groups'])}): {proof}, {expiry}, can approve {count_keys(row['key_count'])}"


def _write_open(row: OpenRow, what: str, held: int = 0) -> str:
    if not row["possible"]:
        state = "cannot be completed"
    else:
        state = f"waiting for {row['needed']} of {', '.join(row['awaited'])}" if row["needed"] else "ready"
    approved = f"approved by {', '.join(row['approved'])}; " if row["approved"] else ""
    keys = count_keys(row["key_count"]) + (f", {held} held since" if held else "")
    return f"{row['id'][:8]} {what}, {keys} ({row['reason']}): {approved}{state}; expires {row['expires']}"


def _write_decision(row: DecisionRow) -> str:
    return _write_open(row, f"to {row['purpose']}", row.get("held", 0))


def _write_retirement(row: RetirementRow) -> str:
    when = f"after {row['not_before']}" if row["not_before"] else "by the playbook agents"
    objection = f"; OBJECTION by {row['objection']}" if row["objection"] else ""
    names = ", ".join(row["former_agents"])
    return f"{count_keys(row['key_count'])}: the revision of {names} is to be retired {when}{objection}"


def _write_deposit(row: DepositRow) -> str:
    parts = []
    if row["received"]:
        parts.append(f"has the deposit of {row['received'][:10]} ({explain_deposit(row['counts']) or 'current'})")
    if row["awaiting_receipt"]:
        parts.append(f"has sent no receipt for the deposit of {row['awaiting_receipt'][:10]}")
    return f"{row['group']} {'; '.join(parts)}"


def _write_drill(drill: DrillRow) -> str:
    minutes, seconds = divmod(drill["seconds"], 60)
    duration = f"{minutes // 60} h {minutes % 60} min" if minutes >= 60 else f"{minutes} min {seconds} s"
    return f"{drill['completed'][:10]} on {drill['host']}, {duration} from request to recovery"
